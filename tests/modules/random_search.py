"""Random documents, queries and aggregations, for tests that compare two servers."""

import json
import struct
from itertools import permutations
from random import Random

WORDS = "red green blue dog dogs running runs run cats cat the of apple apples applied x1 12 Über".split()  # noqa: SIM905
TAGS = ["aa", "ab", "Bb", "c d", "e-f", "12"]
OPERATORS = [" ", "|", " -", " the "]
SCHEMA = {
    "title": "TEXT WEIGHT 2 SORTABLE",
    "body": "TEXT",
    "tag": "TAG",
    "kind": "TAG INDEXMISSING SORTABLE",
    "price": "NUMERIC",
    "rank": "NUMERIC SORTABLE",
    "place": "GEO",
    "vector": "VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2",
}


def creation(is_json):
    fields = [f"{'$.' * is_json}{name} AS {name} {options}" for name, options in SCHEMA.items()]
    return f"FT.CREATE index ON {'JSON' if is_json else 'HASH'} SCHEMA {' '.join(fields)}".split()


def writes(random: Random, count, is_json):
    """The requests that write so many documents. Each has a different `rank`."""
    for number, rank in enumerate(random.sample(range(10 * count), count)):
        tags = random.sample(TAGS, random.randint(1, 3))
        vector = [random.uniform(-1, 1) for _ in range(3)]
        fields = {
            "title": " ".join(random.choices(WORDS, k=random.randint(1, 3))),
            "body": ", ".join(random.choices(WORDS, k=random.randint(1, 9))),
            "tag": tags if is_json else ", ".join(tags),
            "kind": random.choice(TAGS),
            "price": random.choice([random.randint(-5, 20), round(random.uniform(0, 20), 2)]),
            "place": f"{random.uniform(10, 12):.4f},{random.uniform(50, 52):.4f}",
            "vector": vector if is_json else struct.pack("<3f", *vector),
        }
        fields = {name: value for name, value in fields.items() if random.random() < 0.85} | {"rank": rank}
        pairs = [word for pair in fields.items() for word in pair]
        yield (
            ["JSON.SET", f"doc:{number}", "$", json.dumps(fields)]
            if is_json
            else ["HSET", f"doc:{number}", *pairs]
        )


def last_write(is_json):
    """A document with all words and phrases, for the reason that `search_combinations.writes` gives."""
    text = " ".join(map(" ".join, permutations(WORDS, 2)))
    if is_json:
        return ["JSON.SET", "last", "$", json.dumps({"title": text, "body": text, "rank": -1})]
    return ["HSET", "last", "title", text, "body", text, "rank", -1]


def _text(random, depth):
    first, second = random.sample([word for word in WORDS if word not in ("the", "of")], 2)
    simple = [first, first, f"{first[:2]}*", f"*{second[-2:]}", f"%{first}%", f'"{first} {second}"']
    if not depth or random.random() < 0.5:
        return random.choice(simple)
    return f"({_text(random, depth - 1)}{random.choice(OPERATORS)}{_text(random, depth - 1)})"


def query(random: Random, dialect, depth=2):
    """A query without KNN."""
    if depth and random.random() < 0.6:
        left, right = query(random, dialect, depth - 1), query(random, dialect, depth - 1)
        return random.choice(
            [f"{left}{joint}{right}" for joint in (" ", "|", " -", " ~")]
            + [f"({left})|({right})", f"({left}) -({right})", f"({left} ~{right})"]
        )
    tags = "|".join(tag.replace(" ", "\\ ").replace("-", "\\-") for tag in random.sample(TAGS, 2))
    low = random.randint(-5, 15)
    choices = [
        _text(random, 2),
        f"@{random.choice(['title', 'body', 'title|body'])}:({_text(random, 1)})",
        f"@{random.choice(['tag', 'kind'])}:{{{tags}}}",
        f"@price:[{random.choice(['', '('])}{low} {random.choice([low + 5, '+inf'])}]",
        f"@place:[11 51 {random.randint(10, 90)} km]",
    ]
    return random.choice(choices + ["ismissing(@kind)", f"@price>={low}"] * (dialect > 1))


def search(random: Random):
    """An FT.SEARCH whose reply has one right order, and no score."""
    dialect = random.choice([1, 2, 2, 3])
    text, options = query(random, dialect), ["RETURN", 3, "rank", random.choice(["price", "title"]), "kind"]
    if dialect > 1 and random.random() < 0.25:
        text = f"({text})=>[KNN {random.randint(1, 8)} @vector $v]"
        options += ["PARAMS", 2, "v", struct.pack("<3f", *[random.uniform(-1, 1) for _ in range(3)])]
    options += random.choice([[], [], ["VERBATIM"]])
    page = [
        "SORTBY",
        "rank",
        random.choice(["ASC", "DESC"]),
        "LIMIT",
        random.randint(0, 2),
        random.randint(1, 9),
    ]
    return ["FT.SEARCH", "index", text, *options, *page, "DIALECT", dialect]


def aggregation(random: Random):
    """An FT.AGGREGATE whose reply has one right order."""
    expression = random.choice(
        ["@rank % 3", "floor(@rank / 100)", "@rank > 50 && @rank < 200", "strlen(to_str(@rank))"]
    )
    reducer = random.choice(
        [
            "COUNT 0",
            "SUM 1 @rank",
            "MAX 1 @price",
            "COUNT_DISTINCT 1 @kind",
            "FIRST_VALUE 4 @rank BY @rank DESC",
        ]
    )
    steps = [
        "APPLY",
        expression,
        "AS",
        "group",
        "GROUPBY",
        1,
        "@group",
        "REDUCE",
        *reducer.split(),
        "AS",
        "value",
    ]
    return ["FT.AGGREGATE", "index", query(random, 2, 1), *steps, "SORTBY", 2, "@group", "DESC", "DIALECT", 2]

"""All queries of up to three ordinary clauses, and documents that tell their meanings apart."""

from itertools import product
from random import Random

WORDS = ["apple", "pear", "plum"]
PHRASES = ["old barn", "new car", "wet dog"]
TITLES = ["north", "south", "west"]
TAGS = {"colour": ["red", "blue"], "size": ["big", "small"], "shape": ["round", "flat"]}
NUMBERS = ["price", "weight", "age"]
FORMS = ["{}", "-{}", "~{}", "({})"]
JOINTS = [" ", " | "]


def writes():
    """The requests that make the index `index`. Any word may be in either text field.

    The real module may lose the newest document that has a negated word in another field, or the words of a
    negated phrase in another order. So the newest one here has all of them in the right place.
    """
    schema = [f"{name} TAG" for name in TAGS] + [f"{name} NUMERIC" for name in NUMBERS]
    yield f"FT.CREATE index SCHEMA title TEXT body TEXT {' '.join(schema)}".split()
    random = Random(1)
    for number in range(40):
        texts = {"title": ["one"], "body": ["two"]}
        reversed_phrases = [" ".join(phrase.split()[::-1]) for phrase in PHRASES]
        for text in random.sample([*WORDS, *PHRASES, *TITLES, *TITLES, *reversed_phrases], 8):
            texts[random.choice(["title", "body"])].append(text)
        fields = {name: random.choice(tags) for name, tags in TAGS.items()}
        fields |= {name: random.randrange(10) for name in NUMBERS}
        fields = {name: value for name, value in fields.items() if random.random() < 0.9}
        fields |= {name: " ".join(words) for name, words in texts.items()}
        yield ["HSET", number, *[word for pair in fields.items() for word in pair]]
    yield ["HSET", 40, "title", " ".join(WORDS + PHRASES + TITLES)]


def _clauses(place, forms):
    """A word, a phrase, a text field, a tag and a range. Each place of a query has its own."""
    name, tags = list(TAGS.items())[place]
    plain = [
        WORDS[place],
        f'"{PHRASES[place]}"',
        f"@title:{TITLES[place]}",
        f"@{name}:{{{tags[0]}}}",
        f"@{NUMBERS[place]}:[0 4]",
    ]
    return [form.format(clause) for clause in plain for form in forms]


def queries():
    """32,820 queries of clauses in all forms, and 24,000 with brackets around two plain or negated ones."""
    first, second, third = (_clauses(place, FORMS) for place in range(3))
    yield from first
    yield from map("".join, product(first, JOINTS, second))
    yield from map("".join, product(first, JOINTS, second, JOINTS, third))
    first, second, third = (_clauses(place, FORMS[:2]) for place in range(3))
    opening = ["(", "-(", "~("]
    yield from map("".join, product(opening, first, JOINTS, second, ")", JOINTS, third))
    yield from map("".join, product(first, JOINTS, opening, second, JOINTS, third, ")"))


def searches(dialect):
    """For each query, the request for all keys that it finds."""
    for query in queries():
        yield ["FT.SEARCH", "index", query, "NOCONTENT", "LIMIT", 0, 50, "DIALECT", dialect]

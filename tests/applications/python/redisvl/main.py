"""RedisVL: indexes of hashes and JSON, vector and text queries, the semantic cache and message history."""

import sys

import numpy
import shared
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory
from redisvl.index import SearchIndex
from redisvl.query import CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Num, Tag
from redisvl.utils.vectorize import CustomVectorizer

client = shared.client_for(sys.argv[1:])
VECTOR = {"dims": shared.DIMENSIONS, "algorithm": "hnsw", "distance_metric": "cosine", "datatype": "float32"}
FIELDS = [
    {"name": "text", "type": "text"},
    {"name": "topic", "type": "tag"},
    {"name": "year", "type": "numeric", "attrs": {"sortable": True}},
    {"name": "embedding", "type": "vector", "attrs": VECTOR},
]


def years(index, query):
    return [int(found["year"]) for found in index.query(query)]


for storage, stored in [("hash", lambda vector: numpy.float32(vector).tobytes()), ("json", list)]:
    schema = {"index": {"name": storage, "prefix": storage, "storage_type": storage}, "fields": FIELDS}
    index = SearchIndex.from_dict(schema, redis_client=client)
    index.create(overwrite=True)
    keys = index.load(
        {"text": text, "topic": topic, "year": year, "embedding": stored(shared.embedding(text))}
        for text, topic, year in shared.ARTICLES
    )
    near = {"vector": shared.embedding("cats chase mice"), "vector_field_name": "embedding"}
    near["return_fields"] = ["year"]
    assert years(index, VectorQuery(**near, num_results=2)) == [2020, 2021]
    assert years(index, VectorQuery(**near, num_results=1, filter_expression=Num("year") > 2020)) == [2021]
    assert years(index, VectorRangeQuery(**near, distance_threshold=0.1)) == [2020]
    assert years(index, FilterQuery(Tag("topic") == "space", ["year"]).sort_by("year", False)) == [2023, 2022]
    assert years(index, TextQuery("rocket", "text", "TFIDF", return_fields=["year"], stopwords=None)) == [
        2022
    ]
    index.drop_keys(keys[0])
    assert index.query(CountQuery(Tag("topic") == "pets")) == 1
    index.delete()
    assert not index.exists()

vectorizer = CustomVectorizer(shared.embedding)
cache = SemanticCache("answers", distance_threshold=0.2, ttl=60, vectorizer=vectorizer, redis_client=client)
cache.store("what is the capital of france", "Paris")
assert [hit["response"] for hit in cache.check("what is the capital city of france")] == ["Paris"]
assert cache.check("dogs bark") == []

history = MessageHistory("chat", redis_client=client)
history.store("hello", "how can I help?")
assert [message["content"] for message in history.get_recent()] == ["hello", "how can I help?"]

print("hash and JSON indexes, vector, range, filter and text queries, semantic cache, message history")

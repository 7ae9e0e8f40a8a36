"""LlamaIndex: the vector store with filters of metadata, and the deletion of a document."""

import sys

import shared
from llama_index.core.schema import NodeRelationship, RelatedNodeInfo, TextNode
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters, VectorStoreQuery
from llama_index.vector_stores.redis import RedisVectorStore
from redisvl.schema import IndexSchema

FIELDS = [
    *({"name": name, "type": "tag"} for name in ("id", "doc_id", "topic")),
    {"name": "text", "type": "text"},
    {"name": "year", "type": "numeric"},
    {"name": "vector", "type": "vector", "attrs": {"dims": shared.DIMENSIONS, "algorithm": "flat"}},
]
schema = IndexSchema.from_dict({"index": {"name": "articles", "prefix": "article"}, "fields": FIELDS})
store = RedisVectorStore(schema=schema, redis_url=f"redis://{sys.argv[1]}", overwrite=True)


def years(text, count, *conditions):
    filters = MetadataFilters(filters=list(conditions)) if conditions else None
    query = VectorStoreQuery(shared.embedding(text), similarity_top_k=count, filters=filters)
    return [node.metadata["year"] for node in store.query(query).nodes]


store.add(
    [
        TextNode(
            text=text,
            embedding=shared.embedding(text),
            metadata={"topic": topic, "year": year},
            relationships={NodeRelationship.SOURCE: RelatedNodeInfo(node_id=f"source-{year}")},
        )
        for text, topic, year in shared.ARTICLES
    ]
)
assert years("cats chase mice", 2) == [2020, 2021]
assert years("moons", 4, MetadataFilter(key="topic", value="space")) == [2023, 2022]
assert years("cats", 4, MetadataFilter(key="year", value=2022, operator=">")) == [2023]
store.delete("source-2020")
assert years("cats chase mice", 1) == [2021]
store.delete_index()
assert not store.index_exists()

print("the vector store, filters, deleting a document")

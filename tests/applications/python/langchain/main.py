"""langchain-redis: the vector store, the semantic cache and the history of a chat."""

import sys

import shared
from langchain_core.embeddings import Embeddings
from langchain_core.outputs import Generation
from langchain_redis import RedisChatMessageHistory, RedisConfig, RedisSemanticCache, RedisVectorStore
from redisvl.query.filter import Num, Tag

client = shared.client_for(sys.argv[1:])


class WordCounts(Embeddings):
    def embed_query(self, text):
        return shared.embedding(text)

    def embed_documents(self, texts):
        return [shared.embedding(text) for text in texts]


def texts(documents):
    return [document.page_content for document in documents]


fields = [{"name": "topic", "type": "tag"}, {"name": "year", "type": "numeric"}]
for storage in ("hash", "json"):
    config = RedisConfig(
        index_name=storage, storage_type=storage, redis_client=client, metadata_schema=fields
    )
    store = RedisVectorStore(WordCounts(), config)
    store.add_texts(
        [text for text, _, _ in shared.ARTICLES],
        [{"topic": topic, "year": year} for _, topic, year in shared.ARTICLES],
    )
    assert texts(store.similarity_search("cats chase mice", k=2)) == ["cats chase mice", "dogs chase cats"]
    recent = (Tag("topic") == "space") & (Num("year") > 2022)
    assert texts(store.similarity_search("orbit", filter=recent)) == ["moons orbit planets"]
    [(document, distance)] = store.similarity_search_with_score("rockets reach orbit", k=1)
    assert document.metadata["topic"] == "space"
    assert abs(distance) < 1e-5

cache = RedisSemanticCache(WordCounts(), redis_client=client, distance_threshold=0.2)
cache.update("what is the capital of france", "model", [Generation(text="Paris")])
assert [each.text for each in cache.lookup("what is the capital city of france", "model")] == ["Paris"]
assert cache.lookup("dogs bark", "model") is None

history = RedisChatMessageHistory("session", redis_client=client)
history.add_user_message("tell me about rockets")
history.add_ai_message("they reach orbit")
assert [message.type for message in history.messages] == ["human", "ai"]
assert [found["content"] for found in history.search_messages("orbit")] == ["they reach orbit"]
history.clear()
assert history.messages == []

print("vector store on hashes and JSON, filters, semantic cache, chat history")

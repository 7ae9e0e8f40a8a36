"""LangGraph: a graph whose checkpoints survive an interrupt, and a store with a search for vectors."""

import operator
import sys
from typing import Annotated, TypedDict

import shared
from langgraph.checkpoint.redis import RedisSaver
from langgraph.graph import START, StateGraph
from langgraph.store.redis import RedisStore
from langgraph.types import Command, interrupt

client = shared.client_for(sys.argv[1:])


class State(TypedDict):
    steps: Annotated[list[str], operator.add]


def new_graph():
    saver = RedisSaver(redis_client=client)
    saver.setup()
    builder = StateGraph(State)
    builder.add_node("draft", lambda state: {"steps": ["draft"]})
    builder.add_node("review", lambda state: {"steps": [interrupt("approve?")]})
    builder.add_edge(START, "draft").add_edge("draft", "review")
    return builder.compile(checkpointer=saver)


thread, other = ({"configurable": {"thread_id": name}} for name in ("first", "second"))
for config in (thread, other):
    new_graph().invoke({"steps": ["start"]}, config)
graph = new_graph()
assert graph.get_state(thread).next == ("review",)
assert graph.invoke(Command(resume="approved"), thread) == {"steps": ["start", "draft", "approved"]}
assert sorted(len(state.values["steps"]) for state in graph.get_state_history(thread)) == [0, 1, 2, 3]
graph.checkpointer.delete_thread("first")
assert list(graph.get_state_history(thread)) == []
assert graph.get_state(other).values == {"steps": ["start", "draft"]}

index = {
    "dims": shared.DIMENSIONS,
    "embed": lambda texts: [*map(shared.embedding, texts)],
    "fields": ["text"],
}
store = RedisStore(client, index=index)
store.setup()
for text, topic, year in shared.ARTICLES:
    store.put((topic,), str(year), {"text": text})
assert store.get(("pets",), "2020").value == {"text": "cats chase mice"}
assert [item.key for item in store.search(("space",), query="rockets reach orbit", limit=1)] == ["2022"]
store.delete(("pets",), "2020")
assert [item.key for item in store.search(("pets",))] == ["2021"]

print("checkpoints, an interrupt, history, deleting a thread, the store with vectors")

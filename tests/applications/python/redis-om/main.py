"""redis-om: models in hashes and in JSON, queries, sorting, updates and a search for vectors."""

import os
import struct
import sys

os.environ["REDIS_OM_URL"] = f"redis://{sys.argv[1]}"

from redis_om import (
    EmbeddedJsonModel,
    Field,
    HashModel,
    JsonModel,
    KNNExpression,
    Migrator,
    VectorFieldOptions,
)

VECTORS = VectorFieldOptions.flat(
    type=VectorFieldOptions.TYPE.FLOAT32, dimension=2, distance_metric=VectorFieldOptions.DISTANCE_METRIC.L2
)


class Address(EmbeddedJsonModel, index=True):
    city: str = Field(index=True)


class Customer(JsonModel, index=True):
    name: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    about: str = Field(index=True, full_text_search=True)
    skills: list[str] = Field(index=True)
    address: Address
    taste: list[float] = Field(vector_options=VECTORS)
    distance: float | None = None


class Product(HashModel, index=True):
    title: str = Field(index=True)
    price: float = Field(index=True, sortable=True)


def names(query):
    return [customer.name for customer in query.all()]


Migrator().run()
for name, age, about, skills, city in [
    ("Ada", 36, "writes programs", ["math", "code"], "London"),
    ("Grace", 45, "wrote a compiler", ["code"], "New York"),
    ("Emmy", 53, "proves theorems", ["math"], "Erlangen"),
]:
    Customer(
        name=name, age=age, about=about, skills=skills, address=Address(city=city), taste=[age, 1]
    ).save()
Product.add([Product(title=f"item {number}", price=number / 2) for number in range(30)])

assert names(Customer.find(Customer.age > 40).sort_by("-age")) == ["Emmy", "Grace"]
assert names(Customer.find(Customer.address.city == "New York")) == ["Grace"]
assert names(Customer.find((Customer.skills << ["math"]) & ~(Customer.name == "Ada"))) == ["Emmy"]
assert names(Customer.find(Customer.about % "program")) == ["Ada"]
nearest = KNNExpression(
    k=1, vector_field=Customer.taste, score_field=Customer.distance, reference_vector=struct.pack("2f", 44, 1)
)
assert names(Customer.find(knn=nearest)) == ["Grace"]

ada = Customer.find(Customer.name == "Ada").first()
ada.update(age=60)
assert Customer.get(ada.pk).age == 60
assert names(Customer.find().sort_by("age")) == ["Grace", "Emmy", "Ada"]
assert [each.price for each in Product.find(Product.price >= 5).sort_by("price").page(2, 2)] == [6, 6.5]
Product.find(Product.price < 10).delete()
assert Product.find().count() == 10

print("hash and JSON models, queries, sorting, pages, updates, vectors")

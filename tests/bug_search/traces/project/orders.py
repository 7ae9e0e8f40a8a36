"""Orders as rows, with SQLAlchemy."""

import os

from sqlalchemy import create_engine, orm

engine = create_engine(os.environ["DATABASE_URL"])
Session = orm.scoped_session(orm.sessionmaker(engine))


class Base(orm.DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)


def add(session, then=""):
    session.add(order := Order())
    if then:
        getattr(session, then)()
    return order


def count(session):
    return session.query(Order).count()

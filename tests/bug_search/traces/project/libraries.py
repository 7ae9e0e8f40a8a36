"""Ways to record an order with popular libraries. Some keep a file open."""

import contextlib
import io
import os

import duckdb
import grpc
import h5py
import numpy as np
import polars
import pyarrow as pa
import pyarrow.parquet
import pycurl
import zmq
from lxml import etree
from PIL import Image
from shop import HOME

BROKER = f"127.0.0.1:{os.environ['BROKER_PORT']}"
RECEIPTS = HOME / "receipts"

warehouse = duckdb.connect(str(RECEIPTS / "orders.duckdb"))
warehouse.execute("CREATE OR REPLACE TABLE orders (name TEXT)")
frame = polars.DataFrame({"name": ["ann"]})
archive = h5py.File(RECEIPTS / "orders.h5", "w")
prices = np.arange(3)
price_list = os.fdopen(os.open(RECEIPTS / "prices", os.O_WRONLY | os.O_CREAT), "wb", buffering=0)
table = pa.table({"name": ["ann"]})
document = etree.ElementTree(etree.Element("order"))
picture = Image.new("RGB", (2, 2))
transfer = pycurl.Curl()
transfer.setopt(pycurl.URL, f"http://{BROKER}/")
transfer.setopt(pycurl.PROXY, "")
transfer.setopt(pycurl.WRITEDATA, io.BytesIO())


def with_duckdb():
    warehouse.execute("INSERT INTO orders VALUES ('ann')")


def with_polars():
    frame.write_csv(str(RECEIPTS / "orders.csv"))


def with_h5py():
    archive.attrs["order"] = 1
    archive.flush()


def with_numpy():
    prices.tofile(price_list)


def with_pyarrow():
    pyarrow.parquet.write_table(table, str(RECEIPTS / "orders.parquet"))


def with_lxml():
    document.write(str(RECEIPTS / "order.xml"))


def with_pillow():
    picture.save(price_list, "BMP")


def with_pycurl():
    with contextlib.suppress(pycurl.error):  # The broker speaks no HTTP.
        transfer.perform()


def with_grpc():
    with grpc.insecure_channel(BROKER, [("grpc.enable_http_proxy", 0)]) as channel:
        call = channel.unary_unary("/shop/Order")
        with contextlib.suppress(grpc.RpcError):
            call(b"ann", timeout=10)


def with_zmq():
    with zmq.Context() as context, context.socket(zmq.STREAM) as stream:
        stream.connect(f"tcp://{BROKER}")
        peer, _ = stream.recv_multipart()
        stream.send_multipart([peer, b"PING\r\n"])
        stream.recv_multipart()

"""The race of shop.py with asyncio, and the effects that go through an event loop."""

import asyncio
import os

import redis.asyncio
import shop

BROKER = ("127.0.0.1", int(os.environ["BROKER_PORT"]))


class Shop:
    async def open(self, *, with_link):
        self.store = redis.asyncio.from_url(os.environ["REDIS_URL"])
        self.link = await asyncio.open_connection(*BROKER) if with_link else None

    async def close(self):
        if self.link:
            self.link[1].close()
        await self.store.aclose()

    async def buy(self, on_sale, on_sold_out):
        left = int(await self.store.get("stock"))
        if left == 0:
            return await on_sold_out()
        await on_sale()
        return await self.store.set("stock", left - 1)

    async def do_nothing(self):
        pass

    async def use_open_connection(self):
        await ping(*self.link)

    async def connect(self):
        reader, writer = await asyncio.open_connection(*BROKER)
        await ping(reader, writer)
        writer.close()

    async def use_unix_socket(self):
        _, writer = await asyncio.open_unix_connection(os.environ["SERVICE_SOCKET"])
        writer.write(b"mail")
        writer.close()
        await writer.wait_closed()

    async def send_datagram(self):
        loop = asyncio.get_running_loop()
        transport, _ = await loop.create_datagram_endpoint(asyncio.DatagramProtocol, remote_addr=BROKER)
        transport.sendto(b"mail")
        transport.close()

    async def run_program(self):
        process = await asyncio.create_subprocess_exec("true")
        await process.wait()

    async def write_in_thread(self):
        await asyncio.to_thread(shop.write_ledger)


async def ping(reader, writer):
    writer.write(b"PING\r\n")
    await reader.readline()

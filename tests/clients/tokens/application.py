"""Writes a key with the client that the argument names, and reads it after two expiries and a failover."""

import os
import sys
import time
from pathlib import Path

USER = "app"
HOST, PORT = os.environ["REDIS_HOST"], int(os.environ["REDIS_PORT"])
IDLE_S = 6
"""Longer than a token and a connection last. Only real time moves the timers of these clients."""
PATIENCE_S = 10


def fault(*words):
    import redis

    with redis.from_url(os.environ["REDIS_CONTROL_URL"], protocol=3, decode_responses=True) as control:
        return control.execute_command("FAULT", *words)


def connect_with_glide(is_cluster):
    import glide_sync as glide

    iam = glide.IamAuthConfig("shop", glide.ServiceType.ELASTICACHE, "us-east-1", refresh_interval_seconds=1)
    options = {"credentials": glide.ServerCredentials(username=USER, iam_config=iam)}
    kind = "GlideClusterClient" if is_cluster else "GlideClient"
    if authority := os.environ.get("REDIS_TLS_CA"):
        tls = glide.TlsAdvancedConfiguration(root_pem_cacerts=Path(authority).read_bytes())
        options |= {
            "use_tls": True,
            "advanced_config": getattr(glide, f"Advanced{kind}Configuration")(tls_config=tls),
        }
    configuration = getattr(glide, f"{kind}Configuration")([glide.NodeAddress(HOST, PORT)], **options)
    return getattr(glide, kind).create(configuration)


def connect_with_botocore(is_cluster):
    import botocore.session
    import redis
    from botocore.auth import SigV4QueryAuth
    from botocore.awsrequest import AWSRequest

    class Provider(redis.CredentialProvider):
        def get_credentials(self):
            request = AWSRequest("GET", "https://shop/", params={"Action": "connect", "User": USER})
            keys = botocore.session.get_session().get_credentials()
            SigV4QueryAuth(keys, "elasticache", "us-east-1", expires=900).add_auth(request)
            return USER, request.url.removeprefix("https://")

    return (redis.RedisCluster if is_cluster else redis.Redis)(HOST, PORT, credential_provider=Provider())


def connect_with_entraid(is_cluster):
    import redis
    from redis.auth.idp import IdentityProviderInterface
    from redis.auth.token import JWToken
    from redis.auth.token_manager import RetryPolicy, TokenManagerConfig
    from redis_entraid.cred_provider import EntraIdCredentialsProvider

    class Entra(IdentityProviderInterface):
        def request_token(self, force_refresh=False):
            return JWToken(fault("TOKEN", USER))

    provider = EntraIdCredentialsProvider(Entra(), TokenManagerConfig(0.5, 0, 1000, RetryPolicy(3, 3)))
    return (redis.RedisCluster if is_cluster else redis.Redis)(HOST, PORT, credential_provider=provider)


def persist(request):
    """A request may fail while its client reconnects."""
    end_s = time.monotonic() + PATIENCE_S
    while True:
        try:
            return request()
        except Exception:
            if time.monotonic() > end_s:
                raise
            time.sleep(0.1)


def main(name):
    primary, replica = fault("NODES", "KEY", "cart")
    is_cluster = bool(primary["slots"])
    client = globals()[f"connect_with_{name}"](is_cluster)
    client.set("cart", "3 apples")
    print("The client has written.", flush=True)
    for _ in range(2):
        time.sleep(IDLE_S)
        assert persist(lambda: client.get("cart")) == b"3 apples"
    fault("FAILOVER", replica["address"])
    persist(lambda: client.set("cart", "4 apples"))
    kinds = [event["kind"] for event in fault("EVENTS", "FIELDS")]
    # redis-entraid prolongs its connections. The others are closed, and connect again.
    assert name == "entraid" or "client_closed" in kinds, kinds
    assert "token_refused" not in kinds, kinds
    print("The client has survived.")


if __name__ == "__main__":
    main(sys.argv[1])

import jobs


def test_jobs(redis_server):
    client = redis_server.client()
    client.rpush("jobs", "send-the-invoice")
    client.set("session", "ann", ex=60)
    client.set("limit", 5, ex=60)
    sha = client.script_load("return 1")
    jobs.start_job(client)
    jobs.rename_user(client)
    jobs.read_limit(client)
    jobs.report(client)
    jobs.run_script(client, sha)

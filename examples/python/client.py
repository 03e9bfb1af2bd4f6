"""Writes, calls, reads and watches a group: python3 client.py [http://127.0.0.1:6171 ...]. LOGMESH_TOKEN may have a token."""
import base64, contextlib, http.client, itertools, json, os, sys, time, urllib.error, urllib.request, uuid

nodes = itertools.cycle(a if "://" in a else "http://" + a for a in sys.argv[1:] or ["127.0.0.1:6171"])

def ask(path, body=None, last="", read=json.load):
    """Asks one node after the other. With the same Idempotency-Key, a repeated write counts once."""
    headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4()), "Last-Event-ID": last,
               "Authorization": "Bearer " + os.environ.get("LOGMESH_TOKEN", "")}
    data = None if body is None else json.dumps(body).encode()
    for _ in range(20):
        try:
            return read(urllib.request.urlopen(urllib.request.Request(next(nodes) + path, data, headers), timeout=20))
        except (OSError, http.client.HTTPException) as e:
            if isinstance(e, urllib.error.HTTPError) and e.code < 500:
                sys.exit(e.read().decode())
            print("trying the next node:", e, file=sys.stderr)
            time.sleep(0.25)
    sys.exit("no node answers: start one with `logmesh run`, or name the addresses")

def watch(table, last=""):
    """Yields the events of a table. It resumes at the next node when a stream ends."""
    while True:
        event = {}
        with contextlib.suppress(OSError, http.client.HTTPException):
            for line in ask("/v1/watch?" + table, last=last, read=iter):
                name, _, event[name] = line.decode().rstrip("\n").partition(": ")
                if line == b"\n" and "data" in event:
                    last = event.get("id", last)
                    yield event["event"], json.loads(event.pop("data"))

tea, kv = base64.b64encode(b"tea").decode(), "machine=logmesh&table=kv"
ask("/v1/transaction", {"set": [{"key": "offer", "value_base64": tea, "for": "1h"}]})
print("existed:", ask("/v1/call/logmesh.put", {"Key": "stock", "Value": tea})["result"])
print("keys:", [row["key"] for row in ask("/v1/table?" + kv)["rows"]])
for kind, row in watch(kv):
    print(kind, row.get("key", ""), base64.b64decode(row.get("value") or "").decode(errors="replace"), flush=True)

"""The text of FAULT HELP."""

from typing import Final

HELP: Final = """
REPLY <action> [<option> <value>]...
    Answer some requests wrongly, in part, late, or not at all. Actions are:
    * ERROR <message>, MOVED <address>, ASK <address>
      Do not run the request; reply with that error.
    * CUT
      Run it, send half of the reply, and close the connection.
    * SILENCE
      Run it, and send no reply, nor any more on that connection until HEAL closes it.
    * CLOSE
      Do not run it; close the connection.
    * DELAY <milliseconds>
      Run it, and send the reply that much later. Later replies on that connection follow it.
    Options are:
    * COMMAND <name>
      Requests of that command, and of others that are named so.
    * KEY <pattern>, SLOT <first> <last>
      Requests with such a key.
    * AFTER <count>
      Let so many of these requests pass first.
    * TIMES <count>, PROBABILITY <probability>
      How often at most, and how probably each time.
TOPOLOGY <option> [<option>]...
    Tell clients of a cluster that is not so, in CLUSTER SLOTS, SHARDS, NODES
    and REPLICAS. Options are:
    * STALE
      As it is now, whatever happens.
    * SLOTS <first> <last> <address>
      These slots are served there.
    * WITHOUT <address>
      There is no such node.
    * NOHOSTS
      All hosts are empty.
    * AFTER <count>
      Let so many of these requests pass first.
    * TIMES <count>, PROBABILITY <probability>
      How often at most, and how probably each time.
WIRE <option> <value> [<option> <value>]...
    Have trouble with connections, until it is healed. Options are:
    * LATENCY <milliseconds>, JITTER <milliseconds>
      How late everything is; up to how much more, by chance.
    * BANDWIDTH <bytes per second>
      How much passes at most, each way.
    * HOLD <bytes>
      How much is held back until more comes.
    * ONLY (IN|OUT)
      That is for what comes in, or goes out, alone.
    * BLOCK (IN|OUT|BOTH)
      Pass nothing. BLOCK, HOLD and DROP spare the connection that asks.
    * DROP <probability>
      Close a connection whenever something would pass, so probably.
    * KIND (CLIENT|BUS|REPLICATION|SENTINEL)
      Connections of that kind, and of others that are named so.
    * PEER <address>
      Connections that this server makes to the one at that address.
BLACKHOLE <milliseconds> [ID <client-id>]
    Lose all packets of that client, or of this node and its ports, for so long;
    with 0, until HEAL. Without ID, this connection is spared.
DISKFULL
    Make all writes to files fail with ENOSPC, until HEAL.
NOTIFY <notification>
    Send a maintenance notification, and do nothing else. Notifications are:
    * MOVING <seconds> [<address>]
    * MIGRATING [<seconds>], MIGRATED, FAILING_OVER [<seconds>], FAILED_OVER
    * SMIGRATING <slots>, SMIGRATED <source> <target> <slots> [...]
LIST
    Return the active faults.
HITS <id>
    Return how often that fault has fired, also after its end.
HEAL [<id> ...]
    End these faults, or all of this node.
HEAL ALL
    End all faults and pauses of all nodes.
DROP (CLIENT|BUS|REPLICATION|SENTINEL)
    Close all connections of that kind, once.
NODES [KEY <key>]
    List the nodes of the deployment, or those of that key with the primary first.
NODE <node> <action>
    Act on a node, which is named by its port or as <host>:<port>, or on several
    with commas between them. Actions are:
    * REPLY, TOPOLOGY, WIRE, BLACKHOLE, DISKFULL, NOTIFY, LIST, HITS, HEAL, DROP
      Run that subcommand there, with its arguments.
    * KILL
      End at once, with nothing saved.
    * STOP [SAVE|NOSAVE]
      Shut down in order.
    * START
      Start again; reply when it serves.
    * RESTART, REBOOT
      KILL and START; STOP and START.
    * PAUSE [<milliseconds>], RESUME
      Do nothing for so long, or until told.
    * REMOVE
      End for good; the others forget it.
    * REPLACE [PAUSE <milliseconds>] [GRACE <seconds>]
      Replace it, with maintenance notifications. Writes wait during PAUSE, and
      old connections are closed after GRACE.
    START, RESTART and REBOOT accept these options:
    * REDIS-VERSION <version>, VALKEY-VERSION <version>
      Come back as that version.
    * CONFIG <directive> <value>
      Change a directive that CONFIG SET allows. May be repeated.
    * UNSET <directive>
      Remove such a directive from the node's configuration. May be repeated.
    * PORT <port>
      Move to that port, or with 0 to a free one, and return it.
    * LOSE-FILES
      Start without the data files and nodes.conf.
    * LOADING <milliseconds>
      Stay in the loading state for that long.
ADD [REPLICAOF <node>] [<option> ...]
    Start another node, and return its port. Accepts a version, CONFIG and UNSET.
FAILOVER [<node> [FORCE]]
    Let that replica take over, or outside a cluster any; reply afterwards.
PARTITION <node> [<node> ...] [FROM <node> [<node> ...]] [ONEWAY]
    Let nothing pass between these nodes and the others, or not to the others.
CLOCK (ADVANCE <milliseconds>|FREEZE|UNFREEZE)
    Move the time of all nodes, and reply when all that was due has happened; or
    stop the time, or let it go on.
RESET
    Return all nodes to the state after the start. This connection stays open.
SNAPSHOT <name>
    Copy the data, roles and slots of all nodes.
RESTORE <name>
    Return to that copy. This connection stays open.
WAIT [<milliseconds>]
    Reply when the running nodes agree, serve all slots, and are in sync.
MIGRATE (KEY <key>|SLOT <first> <last>) [TO <node>] [HALF|PART <share>] [ATOMIC]
    Move slots to that primary, or to the next one. With HALF or PART, stop when
    that share of their keys has moved.
TOKEN <user> [LIFETIME <seconds>]
    Return a token of Microsoft Entra for a user that token-user names.
EVENTS [FIELDS]
    Return the latest events of all nodes, such as failures and votes: as lines,
    or with FIELDS as maps that have the kind and the fields of each event.
TRAFFIC (START|STOP)
    Record the requests on all nodes from now on, until STOP or RESET.
TRAFFIC LIST [<option> ...]
    Return a line for each of them, and for keys that have gone. Options are:
    * KEY <pattern>, COMMAND <name>, CLIENT <pattern>, ERRORS, SLOWER-THAN <milliseconds>
      Only such lines.
    * FIELDS
      Return maps instead of lines.
TRAFFIC ROUND-TRIPS [<option> ...]
    Return how many round trips these requests have taken.
"""

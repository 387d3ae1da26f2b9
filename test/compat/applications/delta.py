"""The commands of delta.sh. Each slot is a partition of one table, and a local file has the partition's expected rows."""
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from arro3.core import Array, DataType, Table
from deltalake import DeltaTable, QueryBuilder, write_deltalake

URL = f"s3://{os.environ['BUCKET']}/table"
WRITERS = 3


def table_of(slot, values):
    text = DataType.string()
    return Table.from_pydict({"slot": Array([slot] * len(values), text), "value": Array(values, text)})


def setup():
    configuration = {"delta.checkpointInterval": "10", "delta.logRetentionDuration": "interval 5 minutes"}
    DeltaTable.create(URL, table_of("a", []).schema, partition_by=["slot"], configuration=configuration)


def write(slot):
    batches = [[os.urandom(50).hex() for _ in range(2000)] for _ in range(WRITERS)]
    Path(slot).write_text("\n".join(sorted(sum(batches, []))))
    DeltaTable(URL).delete(f"slot = '{slot}'")

    # Concurrent writers compete for the same commit file, so a broken conditional write would lose a batch.
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(lambda batch: write_deltalake(URL, table_of(slot, batch), mode="append"), batches))

    table = DeltaTable(URL)
    table.optimize.compact()
    table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False, full=True)


def verify(slot):
    table = DeltaTable(URL)
    missing = table.repair(dry_run=True)["files_removed"]
    assert not missing, f"the table's log names missing files: {missing}"

    query = f"select value from stored where slot = '{slot}' order by value"
    values = QueryBuilder().register("stored", table).execute(query).read_all()["value"].to_pylist()
    expected = Path(slot).read_text().split("\n")
    assert values == expected, f"the {len(values)} stored rows differ from the {len(expected)} written rows"


COMMANDS = {"setup": setup, "write": write, "verify": verify}
COMMANDS[sys.argv[1]](*sys.argv[2:])

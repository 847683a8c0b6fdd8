"""Reads the tables that stdin names, and prints their rows as `test/property/tables/encoded-table.ts` shows them."""
import decimal
import json
import math
import sys

import duckdb
import pyarrow as pa
from pyiceberg import expressions
from pyiceberg.table import StaticTable

decimal.getcontext().prec = 80
database = duckdb.connect(config={"threads": 1})
database.execute("LOAD iceberg; SET TimeZone = 'UTC'")


def shown(scalar):
    kind = scalar.type
    if not scalar.is_valid:
        return None
    if pa.types.is_struct(kind):
        return without_nulls((field.name, shown(scalar[at])) for at, field in enumerate(kind))
    if pa.types.is_map(kind):
        return [[shown(entry[0]), shown(entry[1])] for entry in scalar.values]
    if pa.types.is_list(kind) or pa.types.is_large_list(kind):
        return [shown(item) for item in scalar.values]
    if pa.types.is_temporal(kind):
        return str(scalar.value)
    value = scalar.as_py()
    if pa.types.is_decimal(kind):
        return str(int(value.scaleb(kind.scale)))
    if pa.types.is_floating(kind):
        return {"$float": json.dumps(value)}
    if pa.types.is_integer(kind):
        return str(value)
    return value.hex() if isinstance(value, bytes) else value


def without_nulls(fields):
    return {name: value for name, value in fields if value is not None}


def rows_of(table):
    names = table.column_names
    rows = [without_nulls((name, shown(table[name][at])) for name in names) for at in range(len(table))]
    return sorted(rows, key=lambda row: int(row["_kafka_offset"]))


def read(path):
    rows = {"pyiceberg": rows_of(StaticTable.from_metadata(path).scan().to_arrow())}
    if not job.get("skipsDuckdb"):
        rows["duckdb"] = rows_of(database.execute("FROM iceberg_scan(?)", [path]).to_arrow_table())
    return rows


def offsets_of(scan):
    try:
        return sorted(scan.to_arrow()[0].to_pylist())
    except pa.ArrowInvalid as error:
        # pyiceberg 0.12 casts the filter's decimal to the precision of each file, which can be too small.
        if "Decimal type with precision" not in str(error):
            raise
        return None


def compare_filters(bounded, unbounded):
    """Filters every column by some of its values. Returns the filters whose rows depend on the bounds."""
    tables = [StaticTable.from_metadata(path) for path in (bounded, unbounded)]
    everything = tables[0].scan().to_arrow()
    database.execute("CREATE TABLE everything AS FROM iceberg_scan(?)", [unbounded])
    # The copy has no statistics of row groups either.
    sources = [f"iceberg_scan('{bounded}')", f"iceberg_scan('{unbounded}')", "everything"]
    operators = {"=": expressions.EqualTo, "<": expressions.LessThan, ">": expressions.GreaterThan}
    result = {"differences": [], "filterCount": 0, "prunedCount": 0}
    for name in (name for name in everything.column_names if not name.startswith("_kafka")):
        for value in everything[name].drop_null().unique().to_pylist()[-4:]:
            if isinstance(value, float) and not math.isfinite(value):
                continue
            for sign, operator in operators.items():
                scans = [table.scan(operator(name, value), ("_kafka_offset",)) for table in tables]
                # Equal plans give equal rows.
                is_pruned = len(list(scans[0].plan_files())) < len(list(scans[1].plan_files()))
                found = [offsets_of(scan) for scan in scans] if is_pruned else [None, None]
                for source in sources:
                    query = f'SELECT _kafka_offset FROM {source} WHERE "{name}" {sign} ? ORDER BY 1'
                    found.append(database.execute(query, [value]).fetchall())
                result["filterCount"] += 1
                result["prunedCount"] += is_pruned
                # Both readers round a filter's double to the float of an earlier file, with or without bounds.
                is_rounded = name == "c_float_widened" and value != pa.scalar(value, pa.float32()).as_py()
                is_same = found[1] in (None, found[0]) and found[2] == found[3]
                if not is_same or (found[2] != found[4] and not is_rounded):
                    result["differences"].append(f"{name} {sign} {value!r}: {found}")
    return result


job = json.load(sys.stdin)
json.dump(compare_filters(*job["filters"]) if "filters" in job else [read(path) for path in job["tables"]], sys.stdout)

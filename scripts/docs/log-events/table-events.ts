/** The catalog of the events that brokers log about Iceberg tables. */
import { debug, error, info, type LogEvents, warn } from './entry.ts'

export const tableEvents: LogEvents = {
  'table-failed': error(
    'waits',
    "A table's writer keeps failing, and retries. It is a warning if only the table's maintenance failed.",
    'Read `reason`. The topic retains its records until the table has them.',
  ),
  'table-partition-paused': error(
    'stops',
    'A table stopped reading a partition, at an invalid record or because the log diverged.',
    'Run `sluice table describe`, which names the next step.',
  ),
  'table-records-invalid': warn(
    'advice',
    'Records that could not be converted became rows with an error.',
    'Query the rows whose `_kafka_error` is not null. `partition` and `offset` name the last one.',
  ),
  'table-offsets-skipped': warn(
    'requested',
    'Records were deleted from the topic before its table read them.',
    'Nothing, if you deleted them or had disabled the table. The table lacks them.',
  ),
  'table-offsets-unknown': warn(
    'waits',
    "A broker cannot read a table's offsets, so retention and compaction of its topic wait.",
    'Read `reason`, and check that this broker can reach the warehouse.',
  ),
  'table-recovered': info("A table's writer works again after `table-failed`."),
  'table-altered': info('An operator resumed, rebuilt or deleted a table.'),
  'table-committed': debug('A table committed rows or offsets.'),
  'table-maintained': debug("A table's small files were merged, or its expired files removed."),
}

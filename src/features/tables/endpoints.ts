/** The JSON API's endpoints for Iceberg tables, with their request and response schemas. */
import {
  described,
  integer,
  type Json,
  list,
  nullable,
  object,
  real,
  text,
} from '../../protocol/http/core/json-schema.ts'
import { changeEndpoint, emptyObject, plainEndpoint } from '../../protocol/http/core/endpoint.ts'

const contentsView = object({
  location: text,
  metadataLocation: text,
  mode: described('bytes, string or schema.', text),
  partitioning: described('none, hour, day or month.', text),
  rowCount: integer,
  invalidRowCount: integer,
  skippedOffsetCount: described('Offsets of the topic that the table lacks.', integer),
  fileCount: integer,
  sizeBytes: integer,
  snapshotCount: integer,
  committedAtMs: nullable(real),
})

const rowFields = {
  name: described('The name of the topic, or TOPIC@TOPIC-ID once the topic is deleted.', text),
  topic: text,
  state: described('starting, running, paused, failing, offline, disabled or topic-deleted.', text),
  writer: described('The broker that writes the table.', nullable(integer)),
  lag: described('Committed offsets that the table has not reached.', nullable(integer)),
  lagMs: described('Time since the table last had all committed records.', nullable(real)),
  contents: described(
    'Null before the first write, and if the warehouse cannot be read.',
    nullable(contentsView),
  ),
  notes: described('Conditions that need attention.', list(text)),
}

const tableRow = object(rowFields)
export type TableRow = Json<typeof tableRow>

const tableQuery = object(
  {},
  { catalog: described("The catalog's URL in the snippets. Default: from the Host header.", text) },
)

const tableView = object({
  ...rowFields,
  partitions: list(
    object({
      partition: integer,
      nextOffset: nullable(integer),
      endOffset: nullable(integer),
      pause: described('invalid or diverged, if the partition is paused.', nullable(text)),
    }),
  ),
  snippets: described(
    'Lines that query the table. Null while it has no contents.',
    nullable(object({ duckdb: text, spark: text, pyiceberg: text })),
  ),
})
export type TableView = Json<typeof tableView>

export const tableEndpoints = {
  'GET /tables': plainEndpoint('Iceberg tables', emptyObject, list(tableRow)),
  'GET /tables/{table}': plainEndpoint(
    'One Iceberg table, with its partitions and the lines that query it',
    tableQuery,
    tableView,
  ),
  'POST /tables/{table}/flush': changeEndpoint('Commits the acknowledged records', emptyObject),
  'POST /tables/{table}/resume': changeEndpoint('Resumes the paused partitions', emptyObject),
  'POST /tables/{table}/rebuild': changeEndpoint('Fills a table again', emptyObject),
  'DELETE /tables/{table}': changeEndpoint('Deletes a table that has no writer', emptyObject),
}

/** The JSON API's endpoint for PostgreSQL connectors, with its response schema. */
import {
  described,
  flag,
  integer,
  type Json,
  list,
  nullable,
  object,
  text,
} from '../../protocol/http/core/json-schema.ts'
import { emptyObject, plainEndpoint } from '../../protocol/http/core/endpoint.ts'

const connectorRow = object(
  {
    name: text,
    kind: described('source or sink.', text),
    state: described('snapshot, running, retrying, failed, stopped, offline or unknown.', text),
    lag: described(
      'Bytes of WAL for a source, rows for an outbox, and offsets for a sink.',
      nullable(integer),
    ),
    lagMs: described('How long the oldest unprocessed input has been waiting.', nullable(integer)),
    recordCount: described('Records written since the instance started.', integer),
    rejectedCount: described(
      'Records dead-lettered or skipped since the instance started.',
      integer,
    ),
    error: nullable(text),
    failedTables: described(
      'The tables that a source is not capturing.',
      list(object({ table: text, error: text })),
    ),
    reportedAtMs: nullable(integer),
    ok: described('Whether the connector passes its health check.', flag),
    note: described('A condition that needs attention.', nullable(text)),
  },
  {
    isOutbox: described('Set for a source that delivers an outbox.', flag),
    unresponsiveMs: described('How long PostgreSQL has not responded. Set from 10 s on.', integer),
  },
)
export type ConnectorRow = Json<typeof connectorRow>

export const connectorEndpoints = {
  'GET /connectors': plainEndpoint('PostgreSQL connectors', emptyObject, list(connectorRow)),
}

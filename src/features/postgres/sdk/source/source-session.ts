/** What the parts of an active source share. */
import { type RecordContext } from '../../core/change-records.ts'
import { type Catalog } from '../catalog.ts'
import { type Session } from '../connector.ts'
import { type PostgresSourceOptions } from '../options.ts'
import { type TableSelection } from './tables/table-selection.ts'

export interface SourceSession extends Session<PostgresSourceOptions> {
  readonly catalog: Catalog
  readonly selection: TableSelection
  readonly context: RecordContext
  /** The name of both the replication slot and the publication. It needs no quotes. */
  readonly slot: string
  /** Logs a warning, once per session. */
  readonly advise: (reason: string) => void
}

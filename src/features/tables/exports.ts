/** The names of tables that `sluice` exports. */
export type { TableAdmin } from './client/table-admin.ts'
export type {
  TableContents,
  TableDescription,
  TablePartition,
  TableState,
} from './core/api/tables.ts'

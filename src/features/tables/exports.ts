/** The names of tables that `sluice` exports. */
// Includes the members that `sdk.ts` adds in the package's declarations.
export type {} from './sdk.ts'
export type { TableAdmin } from './client/table-admin.ts'
export type {
  TableContents,
  TableDescription,
  TablePartition,
  TableState,
} from './core/api/tables.ts'

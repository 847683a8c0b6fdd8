/** The operations of Iceberg tables, by name. */
export { tableApis as tables } from './core/api/tables.ts'

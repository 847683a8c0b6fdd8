/** The feature that converts records with schemas for the CLI and the HTTP API, if the build has one. */
import type { RecordSchemas } from '../app/operations/record-schemas.ts'
import { schemas } from './schemas/admin.ts'

const converters: readonly RecordSchemas[] = [
  // At most one.
  schemas,
]

export const recordSchemas = converters[0]

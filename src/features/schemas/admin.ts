/** What schemas add to the CLI and the HTTP API. The codecs are loaded only when a record needs them. */
import type { RecordSchemas } from '../../app/operations/record-schemas.ts'
import { deleteSubjects, latestSchemaId } from './admin/subjects.ts'

export const schemas: RecordSchemas = {
  latestId: latestSchemaId,
  converterOf: async (client, options) =>
    new (await import('./admin/readable-records.ts')).ReadableRecords(client, options),
  rowSchemaOf: async (of, side) => (await import('./admin/row-schema.ts')).rowSchemaOf(of, side),
  deleteSubjects,
}

/** The operations of the schema registry, by name. */
export { schemaApis as schemas } from './core/api/schemas.ts'

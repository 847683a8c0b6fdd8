/**
 * What other features may use of the schema registry on a broker. `core/index.ts` has the pure logic, and
 * `host/index.ts` the code that needs Node.js.
 */
export { SchemaService } from './broker/schema-service.ts'

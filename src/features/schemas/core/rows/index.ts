/**
 * The decoders from records to rows that other features may use. They are not in `../index.ts`, which a broker's event
 * loop loads, because only a worker thread decodes records.
 */
export { avroRows } from './avro-rows.ts'
export { jsonRows } from './json-rows.ts'

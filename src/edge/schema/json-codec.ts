/** The JSON Schema codec, which writes JSON after the schema ID, and value validation with `ajv`. */
import type { Ajv, ErrorObject } from 'ajv'
import { type SchemaImport } from '../../core/api/schemas.ts'
import { schemaHeaderBytes } from '../../core/schema/wire-format.ts'
import { type SchemaCodec } from '../../engine/ports/schema-codec.ts'
import { loadLibrary } from './library.ts'
import { RecordMemory } from './record-memory.ts'

interface Utf8Writer {
  utf8Write(text: string, at: number, bytesMax: number): number
}

/**
 * `json` converts values to validated text and bytes back to values. Reading JSON does not need the writer's schema.
 */
export function jsonCodec<T>(
  text: string,
  json: { readonly write: (value: T) => string; readonly read: (bytes: Uint8Array) => T },
): SchemaCodec<T> {
  const memory = new RecordMemory()
  return {
    type: 'JSON',
    file: { text, imports: [] },
    write: (value, id) => {
      const written = json.write(value)
      const bytesMax = written.length < 4096 ? written.length * 3 : Buffer.byteLength(written)
      memory.reserve(bytesMax)
      // `Buffer.write` validates its arguments first, which costs a sixth of the time for a small record.
      const block = memory.block as Buffer & Utf8Writer
      return memory.take(memory.at + block.utf8Write(written, memory.at, bytesMax), id)
    },
    readerFor: () => (bytes) => json.read(bytes.subarray(schemaHeaderBytes)),
  }
}

/**
 * Compiles a validator, which returns an error message for a value that does not match the schema. With
 * `fillsDefaults`, it also fills in the defaults of missing properties. Throws if the schema is invalid. A `$ref` is
 * never fetched.
 */
export function jsonValidator(
  text: string,
  {
    imports = [],
    fillsDefaults = false,
  }: { readonly imports?: readonly SchemaImport[]; readonly fillsDefaults?: boolean },
): (value: unknown) => string | undefined {
  const draft = /"\$schema"\s*:\s*"[^"]*\/(2019|2020)-/.exec(text)?.[1]
  const loaded = loadLibrary(draft === undefined ? 'ajv' : `ajv/dist/${draft}.js`) as {
    readonly default: typeof Ajv
  }
  // The registry validates the schema itself. `format` is only an annotation, as specified since draft 2019-09.
  const ajv = new loaded.default({
    strict: false,
    validateSchema: false,
    validateFormats: false,
    useDefaults: fillsDefaults,
  })
  for (const one of imports) ajv.addSchema(JSON.parse(one.text) as object, one.name)
  const validate = ajv.compile(JSON.parse(text) as object)
  return (value) => (validate(value) ? undefined : formatError(validate.errors?.[0]))
}

function formatError(error: ErrorObject | undefined): string {
  const path = error?.instancePath.slice(1).replaceAll('/', '.') ?? ''
  const unknownProperty: unknown = error?.params['additionalProperty']
  return `${path === '' ? 'the value' : path} ${error?.message ?? 'does not match the schema'}${typeof unknownProperty === 'string' ? `: ${unknownProperty}` : ''}`
}

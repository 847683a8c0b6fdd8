/** The JSON Schema codec, which writes JSON after the schema ID, and value validation with `ajv`. */
import type { Ajv, ErrorObject } from 'ajv'
import { type SchemaImport } from '../core/api/schemas.ts'
import { parseDecimal, unscaledAt } from '../../../base/decimal.ts'
import { bundleOf } from '../core/json/bundle.ts'
import { parseJsonSchema } from '../core/json/parse.ts'
import { regExpOf } from '../core/json/pattern.ts'
import { schemaHeaderBytes } from '../../../protocol/core/record/schema-id.ts'
import { type SchemaCodec, type SchemaFile } from '../core/schema-codec.ts'
import { loadLibrary } from './library.ts'
import { RecordMemory } from './record-memory.ts'

interface Utf8Writer {
  utf8Write(text: string, at: number, bytesMax: number): number
}

/**
 * `json` converts values to validated text and bytes back to values. Reading JSON does not need the writer's schema.
 */
export function jsonCodec<T>(
  file: SchemaFile,
  json: { readonly write: (value: T) => string; readonly read: (bytes: Uint8Array) => T },
): SchemaCodec<T> {
  const memory = new RecordMemory()
  return {
    type: 'JSON',
    file,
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
 * never fetched, and `format` is only an annotation, as specified since draft 2019-09.
 */
export function jsonValidator(
  text: string,
  {
    imports = [],
    fillsDefaults = false,
  }: { readonly imports?: readonly SchemaImport[]; readonly fillsDefaults?: boolean },
): (value: unknown) => string | undefined {
  const bundle = bundleOf(parseJsonSchema({ text, imports }, { isNew: false }))
  const loaded = loadLibrary('ajv/dist/2020.js') as { readonly default: typeof Ajv }
  const ajv = new loaded.default({
    strict: false,
    meta: false,
    validateSchema: false,
    useDefaults: fillsDefaults,
    // Every object inherits properties such as `constructor`. Telling them from its own is slower.
    ownProperties: Object.getOwnPropertyNames(Object.prototype).some((name) =>
      bundle.includes(`"${name}"`),
    ),
    code: { regExp: Object.assign((pattern: string) => regExpOf(pattern), { code: 'regExpOf' }) },
  })
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    errors: false,
    validate: (divisor: number, value: number) => isMultiple(value, divisor),
    error: { message: ({ schema }) => `must be multiple of ${String(schema)}` },
  })
  const validate = ajv.compile(JSON.parse(bundle) as object)
  return (value) => (validate(value) ? undefined : formatError(validate.errors?.[0]))
}

/** Compares the numbers as they are written in JSON. In binary, 19.99 / 0.01 is 1998.9999999999998. */
function isMultiple(value: number, divisor: number): boolean {
  const quotient = value / divisor
  if (Number.isSafeInteger(quotient) && (quotient !== 0 || value === 0)) return true
  const [top, bottom] = [parseDecimal(String(value)), parseDecimal(String(divisor))]
  if (top === undefined || bottom === undefined || bottom.unscaled === 0n) return false
  const unscaled = unscaledAt(top, bottom.scale)
  return unscaled !== undefined && unscaled % bottom.unscaled === 0n
}

function formatError(error: ErrorObject | undefined): string {
  const steps = error?.instancePath.split('/').slice(1) ?? []
  const path = steps.map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~')).join('.')
  const property: unknown =
    error?.params['additionalProperty'] ??
    error?.params['unevaluatedProperty'] ??
    error?.propertyName
  return `${path === '' ? 'the value' : path} ${error?.message ?? 'does not match the schema'}${typeof property === 'string' ? `: ${property}` : ''}`
}

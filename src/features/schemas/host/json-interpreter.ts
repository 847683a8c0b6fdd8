/**
 * Validates a value against a JSON Schema without generating code, so that a node can check a record for a client's
 * schema. A `pattern` can still take arbitrarily long, so the caller must run it in a thread with a timeout.
 * Only that thread imports this file, so it can import its library directly.
 */
import { type OutputUnit, type Schema, Validator } from '@cfworker/json-schema'
import { bundleOf } from '../core/json/bundle.ts'
import { parseJsonSchema } from '../core/json/parse.ts'
import { type WriterSchema } from '../core/schema-codec.ts'

/** Returns a function that describes the mismatch of a value, and names its field. Both throw for an invalid schema. */
export function interpretedValidator({
  schema: { text },
  imports,
}: WriterSchema): (value: unknown) => string | undefined {
  const document = parseJsonSchema({ text, imports }, { isNew: false })
  const schema = JSON.parse(bundleOf(document)) as Schema
  const validator = new Validator(schema, { defaultDraft: '2020-12' })
  return (value) => {
    const { valid, errors } = validator.validate(value)
    return valid ? undefined : formatErrors(errors)
  }
}

/** The errors lead from the root to the cause. The deepest names the field. */
function formatErrors(errors: readonly OutputUnit[]): string {
  const depthOf = ({ instanceLocation }: OutputUnit): number => instanceLocation.split('/').length
  const [deepest] = errors
    .filter(({ keyword }) => !['$ref', 'allOf'].includes(keyword))
    .toSorted((one, other) => depthOf(other) - depthOf(one))
  const path = decodeURI(deepest?.instanceLocation.slice(2) ?? '').replaceAll('/', '.')
  const reason = deepest?.keyword === 'false' ? 'The schema does not allow it.' : deepest?.error
  return `${path === '' ? 'the value' : path}: ${reason?.replace(/\.$/, '') ?? 'it does not match'}`
}

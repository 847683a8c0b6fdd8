/**
 * Validates a value against a JSON Schema without generating code, so that a node can check a record for a client's
 * schema. A `pattern` can still take arbitrarily long, so the caller must run it in a thread with a timeout.
 * Only that thread imports this file, so it can import its library directly.
 */
import * as library from '@cfworker/json-schema'
import { type WriterSchema } from '../../engine/ports/schema-codec.ts'

// As in the serdes, `format` is only an annotation. The library has no option for that.
for (const name of Object.keys(library.format)) Reflect.deleteProperty(library.format, name)

const drafts: readonly (readonly [string, library.SchemaDraft])[] = [
  ['draft-04', '4'],
  ['2019-09', '2019-09'],
  ['2020-12', '2020-12'],
]

/** Returns a function that describes the mismatch of a value, and names its field. Both throw for an invalid schema. */
export function interpretedValidator({
  schema: { text },
  imports,
}: WriterSchema): (value: unknown) => string | undefined {
  const schema = JSON.parse(text) as library.Schema
  const draft = drafts.find(([name]) => schema.$schema?.includes(name) === true)?.[1] ?? '7'
  const lookup = library.dereference(schema)
  for (const one of imports) {
    const imported = JSON.parse(one.text) as library.Schema
    const url = new URL(one.name, schema.__absolute_uri__ ?? library.initialBaseURI)
    if (url.href in lookup) continue
    library.dereference(imported, lookup, url)
    lookup[url.href] ??= imported
  }
  return (value) => {
    const { valid, errors } = library.validate(value, schema, draft, lookup)
    return valid ? undefined : formatErrors(errors)
  }
}

/** The errors lead from the root to the cause. The deepest names the field. */
function formatErrors(errors: readonly library.OutputUnit[]): string {
  const depthOf = ({ instanceLocation }: library.OutputUnit): number =>
    instanceLocation.split('/').length
  const [deepest] = errors
    .filter(({ keyword }) => !['$ref', 'allOf'].includes(keyword))
    .toSorted((one, other) => depthOf(other) - depthOf(one))
  const path = decodeURI(deepest?.instanceLocation.slice(2) ?? '').replaceAll('/', '.')
  const reason = deepest?.keyword === 'false' ? 'The schema does not allow it.' : deepest?.error
  return `${path === '' ? 'the value' : path}: ${reason?.replace(/\.$/, '') ?? 'it does not match'}`
}

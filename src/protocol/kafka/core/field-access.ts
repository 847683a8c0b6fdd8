/**
 * Generates the two functions that read and write the untagged fields of one structure in one version. In a loop that
 * all structures share, every property access and every codec call is megamorphic. A generated function has a separate
 * site for each field, so V8 builds the object in one step and inlines the codecs.
 *
 * The generated source contains only field names from `schemas/`, never data from a request.
 */
import { type WireReader } from './reader.ts'
import { type Codec } from './scalars.ts'
import { type WireWriter } from './writer.ts'

export type Struct = Record<string, unknown>

export interface FieldLayout {
  readonly name: string
  /** Undefined if the field is tagged or is not in this version. */
  readonly codec: Codec<unknown> | undefined
  readonly defaultValue: unknown
}

/** The result has every field. One without a codec gets its default. */
export function fieldReader(layout: readonly FieldLayout[]): (from: WireReader) => Struct {
  const properties = layout.map(({ name, codec }, index) => {
    const value = codec === undefined ? `default${index}` : `codec${index}.read(from)`
    return `${JSON.stringify(name)}: ${value}`
  })
  return generate(layout, `(from) => ({ ${properties.join(', ')} })`) as () => Struct
}

/** Writes the default for a field that is undefined. Consecutive integers share one reservation. */
export function fieldWriter(
  layout: readonly FieldLayout[],
): (to: WireWriter, struct: Struct) => void {
  const statements: string[] = []
  let filledBytes = 0
  for (const [index, { name, codec }] of layout.entries()) {
    if (codec === undefined) continue
    const value = `value === undefined ? default${index} : value`
    statements.push(`value = struct[${JSON.stringify(name)}]`)
    if (codec.put === undefined) {
      statements.push(`codec${index}.write(to, ${value})`)
      filledBytes = 0
      continue
    }
    if (filledBytes === 0)
      statements.push(
        `at = to.reserve(${leadingIntegerBytes(layout.slice(index))})`,
        'bytes = to.buffer',
      )
    statements.push(`codec${index}.put(bytes, at + ${filledBytes}, ${value})`)
    filledBytes += codec.bytesMin
  }
  return generate(
    layout,
    `(to, struct) => { let value, at, bytes; ${statements.join('; ')} }`,
  ) as () => void
}

function leadingIntegerBytes(layout: readonly FieldLayout[]): number {
  let bytes = 0
  for (const { codec } of layout) {
    if (codec !== undefined && codec.put === undefined) break
    bytes += codec?.bytesMin ?? 0
  }
  return bytes
}

/** Evaluates an expression in which `codecN` and `defaultN` refer to the field with index N. */
function generate(layout: readonly FieldLayout[], expression: string): unknown {
  const names = layout.flatMap((_, index) => [`codec${index}`, `default${index}`])
  const values = layout.flatMap(({ codec, defaultValue }) => [codec, defaultValue])
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the source is built from the schema tables alone
  return Reflect.apply(new Function(...names, `return ${expression}`), undefined, values)
}

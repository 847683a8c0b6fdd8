/**
 * The serdes of state stores and repartition topics. A cached row is the object that a function returned, and a restored
 * row is what its serde reads. If the two differ, as a `Date` does from its JSON, results change with a restart. These
 * serdes therefore reject such a value. They also supply the defaults for operators that were given no serde.
 */
import { builtinNameOf, isBytes, isDate, isPlainObject } from '../../../../../base/builtin-types.ts'
import { concatBytes, textOf, utf8 } from '../../../../../base/bytes.ts'
import { defensiveSerde } from '../../../../../base/deep-copy.ts'
import { withSortedFields } from '../../../../../base/json-key.ts'
import {
  formatOf,
  innermostSerde,
  isReadOnlySerde,
  markReadOnly,
  registerWrapper,
  type Serde,
  textWriterOf,
  withFormat,
  withTextWriter,
} from '../../../../../base/serde.ts'
import { loneSurrogateMessage } from '../../../../../base/well-formed.ts'

/** Deeper values are not compared. The limit also ends the comparison of a cyclic value. */
const depthMax = 100
/** Maps each serde to the one that checks it, and each exact one to itself. */
const exactSerdes = new WeakMap<object, object>()

/** Exempts a serde of the library, which leaves out what its operator does not need. */
export function markExact<T>(serde: Serde<T>): Serde<T> {
  exactSerdes.set(serde, serde)
  return serde
}

const writeJson = (value: unknown): string => JSON.stringify(value)
const json = withFormat<unknown>(
  'JSON',
  markReadOnly(
    withTextWriter(writeJson, {
      serialize: (value) => utf8(writeJson(value)),
      deserialize: (bytes = new Uint8Array(0)): unknown => JSON.parse(textOf(bytes)),
    }),
  ),
)

/** Like `valueSerdeOf`. A topic has no cache, so Avro and Protobuf may apply their defaults there, as they always do. */
export function repartitionSerdeOf<T>(given: Serde<T> | undefined): Serde<T> {
  const isJson = (formatOf(innermostSerde(given ?? json)) ?? 'JSON').startsWith('JSON')
  return given === undefined || isJson ? valueSerdeOf(given) : given
}

/** Returns the serde with which values are stored. Default: JSON. */
export function valueSerdeOf<T>(given: Serde<T> = json as Serde<T>): Serde<T> {
  const format = formatOf(innermostSerde(given))
  // These reject what they cannot write exactly.
  if (format === 'text' || format === 'int64') return given
  const exact = exactSerdes.get(given) ?? markExact(checking(given))
  exactSerdes.set(given, exact)
  return exact as Serde<T> // it was made for this serde
}

function checking<T>(inner: Serde<T>): Serde<T> {
  const isReadOnly = isReadOnlySerde(inner)
  const isPlainJson = isReadOnly && formatOf(innermostSerde(inner)) === 'JSON'
  const { serialize, deserialize } = defensiveSerde(inner)
  const check = (value: T, bytes: () => Uint8Array | undefined): void => {
    if (value === undefined || value === null || (isPlainJson && isJsonData(value, 0))) return
    const difference = differenceOf(value, deserialize(bytes()), 0)
    if (difference === undefined) return
    const remedy = /^(?:AVRO|PROTOBUF)/.test(formatOf(innermostSerde(inner)) ?? '')
      ? 'Return the value as its schema reads it, with every field that has a default, or change the schema, such as from float to double'
      : 'Use plain data, such as a number for a date, or pass a serde that restores the value as the option "value" of the operator that returns it'
    throw new TypeError(`value${difference}, so results would change with a restart. ${remedy}`)
  }
  const serde: Serde<T> = {
    serialize: (value) => {
      const bytes = serialize(value)
      check(value, () => bytes)
      return bytes
    },
    deserialize: (bytes) => inner.deserialize(bytes),
  }
  const write = isPlainJson ? textWriterOf(inner) : undefined
  if (write !== undefined)
    withTextWriter((value) => {
      const text = write(value)
      check(value, () => serialize(value))
      return text
    }, serde)
  registerWrapper(serde, inner, checking)
  return isReadOnly ? markReadOnly(serde) : serde
}

/** No UTF-8 text contains this byte. */
const jsonKeyMark = 0xff

/**
 * The default serde of keys. It writes a string like `serde.string`, so that it is partitioned like the keys of most
 * topics, and any other key as marked JSON with sorted fields.
 */
const anyKeySerde = withFormat<unknown>(
  'text',
  markReadOnly({
    serialize: (key) => {
      if (typeof key === 'string') {
        const bytes = utf8(key)
        if (bytes.length === key.length || key.isWellFormed()) return bytes
        throw new TypeError(`the key ${loneSurrogateMessage}`)
      }
      if (key !== null && isJsonData(key, 0))
        return withSortedFields(concatBytes([Uint8Array.of(jsonKeyMark), utf8(writeJson(key))]), 1)
      throw new TypeError(
        'the key is not plain JSON data: pass a serde as the option "key" of the operator that returns it',
      )
    },
    deserialize: (bytes = new Uint8Array(0)): unknown =>
      bytes[0] === jsonKeyMark ? JSON.parse(textOf(bytes.subarray(1))) : textOf(bytes),
  }),
)

withTextWriter(
  (key) => (typeof key === 'string' && key.isWellFormed() ? key : undefined),
  anyKeySerde,
)

/** Returns the serde with which keys are stored or repartitioned. */
export function keySerdeOf<K>(given: Serde<K> = anyKeySerde as Serde<K>): Serde<K> {
  return given
}

/** Returns the serde for the keys that `groupBy` or `selectKey` chooses without one. They may have another type. */
export function inheritedKeySerde<K>(previous: Serde<K> | undefined): Serde<K> | undefined {
  return previous !== undefined && formatOf(previous) === 'text' ? keySerdeOf() : previous
}

/** True if JSON reads the value back equal. A field that is `undefined` reads back as absent. */
function isJsonData(value: unknown, depth: number): boolean {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true
  if (typeof value === 'number') return Number.isFinite(value)
  if (typeof value !== 'object' || depth > depthMax) return false
  if (Array.isArray(value)) {
    for (const item of value) if (!isJsonData(item, depth + 1)) return false
    return true
  }
  if (!isPlainObject(value)) return false
  for (const name in value) {
    const field = (value as Readonly<Record<string, unknown>>)[name]
    if (field !== undefined && !isJsonData(field, depth + 1)) return false
  }
  return true
}

/** Returns the path of the first difference and its description. Of an instance, only the class is compared. */
function differenceOf(written: unknown, read: unknown, depth: number): string | undefined {
  if (written === read || Object.is(written, read) || depth > depthMax) return undefined
  const [kind, readKind] = [kindOf(written), kindOf(read)]
  if (kind !== readKind) return ` is ${kind}, which its serde reads back as ${readKind}`
  const changed = ` is ${kind}, which its serde reads back as another one`
  if (typeof written !== 'object') return changed
  if (isDate(written)) return Number(written) === Number(read) ? undefined : changed
  if (kind !== 'an array' && kind !== 'an object') return undefined
  const [fields, readFields] = [written, read] as Readonly<Record<string, unknown>>[]
  for (const name of Object.keys({ ...fields, ...readFields })) {
    if (name === '$typeName') continue // Protobuf adds it to each message
    const difference = differenceOf(fields?.[name], readFields?.[name], depth + 1)
    if (difference !== undefined)
      return (kind === 'an array' ? `[${name}]` : `.${name}`) + difference
  }
  return undefined
}

function kindOf(value: unknown): string {
  if (value === undefined || value === null) return String(value)
  if (typeof value !== 'object') return `a ${typeof value}`
  if (Array.isArray(value)) return 'an array'
  if (isBytes(value)) return 'bytes'
  if (isPlainObject(value)) return 'an object'
  const { name = builtinNameOf(value) } = value.constructor as { readonly name?: string }
  return `an instance of ${name}`
}

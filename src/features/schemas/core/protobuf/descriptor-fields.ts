/**
 * A minimal Protobuf wire codec for the messages of `descriptor.proto`, and the table of the standard options that are
 * kept in descriptors. Custom options are dropped, because only the file that declares them defines their types.
 */
import {
  ByteReader,
  ByteWriter,
  MalformedBytesError,
  textOf,
  utf8,
} from '../../../../base/bytes.ts'
import { type ProtoOptions } from './file.ts'

/** A field to write: a number, a string or a nested message. A field with an undefined value is omitted. */
export type WireField = readonly [
  number: number,
  value: number | string | readonly WireField[] | undefined,
]

export function writeFields(fields: readonly WireField[]): Uint8Array {
  const writer = new ByteWriter(64)
  const varint = (value: number): void => {
    let left = BigInt.asUintN(64, BigInt(value))
    for (; left >= 0x80n; left >>= 7n) writer.uint8(Number(left & 0x7fn) | 0x80)
    writer.uint8(Number(left))
  }
  for (const [number, value] of fields) {
    if (value === undefined) continue
    varint(number * 8 + (typeof value === 'number' ? 0 : 2))
    if (typeof value === 'number') varint(value)
    else {
      const bytes = typeof value === 'string' ? utf8(value) : writeFields(value)
      varint(bytes.length)
      writer.bytes(bytes)
    }
  }
  return writer.finish()
}

/** The decoded fields of one message. Throws `MalformedBytesError`. */
export class WireFields {
  readonly #values = new Map<number, (number | Uint8Array)[]>()

  constructor(bytes: Uint8Array = new Uint8Array(0)) {
    const reader = new ByteReader(bytes)
    while (reader.remaining > 0) {
      const tag = readVarint(reader)
      const fixedBytes = { 1: 8, 5: 4 }[tag & 7]
      if (fixedBytes === undefined && (tag & 5) !== 0)
        throw new MalformedBytesError('an invalid wire type in a descriptor')
      const value =
        (tag & 7) === 0 ? readVarint(reader) : reader.bytes(fixedBytes ?? readVarint(reader))
      this.#values.getOrInsert(tag >>> 3, []).push(value)
    }
  }

  numbers(field: number): readonly number[] {
    return (this.#values.get(field) ?? []).filter((value) => typeof value === 'number')
  }

  texts(field: number): readonly string[] {
    return this.#bytes(field).map((bytes) => textOf(bytes))
  }

  messages(field: number): readonly WireFields[] {
    return this.#bytes(field).map((bytes) => new WireFields(bytes))
  }

  number(field: number): number | undefined {
    return this.numbers(field).at(-1)
  }

  text(field: number): string | undefined {
    return this.texts(field).at(-1)
  }

  message(field: number): WireFields {
    return this.messages(field).at(-1) ?? new WireFields()
  }

  #bytes(field: number): readonly Uint8Array[] {
    return (this.#values.get(field) ?? []).filter((value) => typeof value !== 'number')
  }
}

/** Keeps only the low 32 bits, because the numbers that are read from a descriptor have 32 bits. */
function readVarint(reader: ByteReader): number {
  let value = 0
  for (let shift = 0; shift < 70; shift += 7) {
    const byte = reader.uint8()
    if (shift < 32) value |= (byte & 0x7f) << shift
    if (byte < 0x80) return value
  }
  throw new MalformedBytesError('a varint of more than 10 bytes')
}

/**
 * An option's field number, its name, and the names of its values, indexed from 0. An option without value names is a
 * string.
 */
type OptionRow = readonly [number: number, name: string, words?: readonly string[]]

const flag = ['false', 'true']

const optionRows = {
  file: [
    [1, 'java_package'],
    [8, 'java_outer_classname'],
    [9, 'optimize_for', ['', 'SPEED', 'CODE_SIZE', 'LITE_RUNTIME']],
    [10, 'java_multiple_files', flag],
    [11, 'go_package'],
    [23, 'deprecated', flag],
    [31, 'cc_enable_arenas', flag],
    [36, 'objc_class_prefix'],
    [37, 'csharp_namespace'],
    [41, 'php_namespace'],
    [45, 'ruby_package'],
  ],
  message: [
    [3, 'deprecated', flag],
    [7, 'map_entry', flag],
  ],
  field: [
    [2, 'packed', flag],
    [3, 'deprecated', flag],
    [6, 'jstype', ['JS_NORMAL', 'JS_STRING', 'JS_NUMBER']],
  ],
  enum: [
    [2, 'allow_alias', flag],
    [3, 'deprecated', flag],
  ],
  value: [[1, 'deprecated', flag]],
} as const satisfies Record<string, readonly OptionRow[]>

export function readOptions(scope: keyof typeof optionRows, fields: WireFields): ProtoOptions {
  const rows: readonly OptionRow[] = optionRows[scope]
  return rows.flatMap(([number, name, valueNames]) => {
    const text = valueNames === undefined ? fields.text(number) : undefined
    const value =
      text === undefined ? valueNames?.[fields.number(number) ?? -1] : JSON.stringify(text)
    return value === undefined ? [] : [[name, value] as const]
  })
}

/** Returns undefined if no standard option is set. */
export function writeOptions(
  scope: keyof typeof optionRows,
  options: ProtoOptions,
): readonly WireField[] | undefined {
  const rows: readonly OptionRow[] = optionRows[scope]
  const fields = rows.flatMap(([number, name, valueNames]): readonly WireField[] => {
    const value = optionIn(options, name)
    return value === undefined
      ? []
      : [[number, valueNames === undefined ? value : valueNames.indexOf(value)]]
  })
  return fields.length === 0 ? undefined : fields
}

/** The value of an option. A string is returned without its quotes. */
export function optionIn(options: ProtoOptions, name: string): string | undefined {
  const value = options.find(([key]) => key === name)?.[1]
  return value?.startsWith('"') === true
    ? value.slice(1, -1).replaceAll(/\\(["'\\])/g, '$1')
    : value
}

/** Converts `unit_price` to `unitPrice`. This is a field's JSON name, unless it has the option `json_name`. */
export function camelCase(name: string): string {
  return name.replaceAll(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())
}

/**
 * Maps a Protobuf message to the columns of a table, and decodes its records to their cells. It reads the wire format
 * itself, because the library's decoder has no cost limit and truncates integers.
 */
import type { DescField, DescMessage, Registry } from '@bufbuild/protobuf'
import { isBytes } from '../../../../base/builtin-types.ts'
import { concatBytes } from '../../../../base/bytes.ts'
import {
  cellsOf,
  InexactError,
  inside,
  jsonText,
  mapCell,
  problemOf,
  readerOf,
  type RecordReader,
  type RowFormat,
  type SourceField,
  type SourceType,
  TypeWalk,
} from '../../core/rows/record-reader.ts'
import {
  type Cell,
  InexactCell,
  type Row,
  fieldNameLengthMax,
  jsonMessageBytesMax,
} from '../../core/rows/cells.ts'
import { stepsOfName } from '../../core/limits.ts'
import { type StepBudget } from '../../../../base/step-budget.ts'
import { scalarNames } from '../../core/protobuf/file.ts'
import { protoText } from '../../core/protobuf/read-descriptor.ts'
import { descriptorsOf } from '../../core/protobuf/write-descriptor.ts'
import { formatMismatch } from '../mismatch.ts'
import { chargeProtobufCost } from './protobuf-cost.ts'
import { messageOfRecord } from './protobuf-indexes.ts'
import { checkPropertyNames, protobufToJson } from './protobuf-json.ts'
import { linkedFile } from './protobuf-library.ts'
import { logicalTypes } from './protobuf-logical-types.ts'
import { delimited, enumScalar, ProtobufInput, type Scalar, scalarOf } from './protobuf-scalars.ts'
import { wireMismatch } from './protobuf-wire-check.ts'

interface Message {
  readonly type: SourceType
  readonly read: (body: Uint8Array, budget: StepBudget) => Cell
}

/** A singular value. */
type Value = Scalar | Message

/** A field while its message is read. `parts` collects its occurrences, and `end` turns them into its cells. */
interface Slot {
  readonly name: string
  readonly oneof: string | undefined
  readonly columns: readonly SourceField[]
  readonly add: (parts: Cell[], input: ProtobufInput, wireType: number) => void
  readonly end: (parts: readonly Cell[], cells: Cell[], budget: StepBudget) => void
}

const text = { kind: 'string' } as const
const none: readonly Cell[] = []

export const protobufRows: RowFormat = (source) => {
  const imports = source.imports.map(({ name, text: one }) => ({ name, text: protoText(one) }))
  const descriptors = descriptorsOf({ text: protoText(source.text), imports }, 'sluice-table.proto')
  const { file, types } = linkedFile(descriptors)
  const readers = new Map<DescMessage, RecordReader | Error>()
  const build = (message: DescMessage): RecordReader | Error => {
    // The table's metadata repeats the name for each field.
    if (message.name.length > fieldNameLengthMax)
      return new Error(`the name of its message has more than ${fieldNameLengthMax} characters`)
    try {
      // Field 1 of another top-level message is another column.
      const { type, read } = new MessageMapper(types).message(message, message.name)
      return readerOf(type, (value, budget) =>
        read(value.subarray(messageOfRecord(file, value).at), budget),
      )
    } catch (cause) {
      return cause instanceof Error ? cause : new Error(String(cause))
    }
  }
  return (value) => {
    const { message } = messageOfRecord(file, value)
    const reader = readers.get(message) ?? build(message)
    readers.set(message, reader)
    if (reader instanceof Error) throw reader
    return reader
  }
}

class MessageMapper {
  readonly #registry: Registry
  readonly #walk = new TypeWalk<DescMessage | DescField>()
  #hasCheckedNames = false

  constructor(registry: Registry) {
    this.#registry = registry
  }

  message(type: DescMessage, keyPrefix = ''): Message {
    if (type.fields.length === 0 || type.file.name === 'google/protobuf/struct')
      return this.#asJson(type)
    const struct = this.#walk.enter(type, () => {
      const slots = type.fields.map((field) => {
        this.#walk.count(field.name)
        return [field.number, this.#slot(field, `${keyPrefix}#${field.number}`)] as const
      })
      return structOf(new Map(slots))
    })
    return struct === undefined ? this.#asJson(type) : unwrapped(type, struct)
  }

  #slot(field: DescField, key: string): Slot {
    const own = { name: field.name, oneof: field.oneof?.name }
    const column = (type: SourceType): SourceField => ({
      name: field.name,
      keys: [key],
      type,
      isNumbered: true,
    })
    const value = this.#value(field)
    if (field.fieldKind === 'map') {
      const keyScalar = scalarOf(scalarNames.get(field.mapKey))
      const type = { kind: 'map', key: keyScalar.type, value: value.type } as const
      return { ...own, columns: [column(type)], ...mapOf(keyScalar, value) }
    }
    if (field.fieldKind === 'list')
      return { ...own, columns: [column({ kind: 'list', element: value.type })], ...listOf(value) }
    const isImplicit = field.presence === implicitPresence
    const { add, end } = singularOf(value, isImplicit)
    if (field.message?.typeName !== 'google.protobuf.Timestamp' || value.type.kind !== 'struct')
      return { ...own, columns: [column(value.type)], add, end }
    const nanos = {
      name: `${field.name}_nanos`,
      keys: [`${key}.nanos`],
      type: { kind: 'int' },
      isNumbered: true,
    } as const
    return {
      ...own,
      columns: [column({ kind: 'timestamptz' }), nanos],
      add,
      end: (parts, cells, budget) => {
        end(parts, cells, budget)
        cells.push(...timestampCells(cellsOf(cells.pop())))
      },
    }
  }

  #value(field: DescField): Value {
    const { message } = field
    if (message === undefined)
      return field.enum === undefined
        ? scalarOf(scalarNames.get(field.scalar))
        : enumScalar(field.enum)
    if (field.fieldKind === 'message') return this.message(message)
    // A list or map counts as one more level.
    return this.#walk.enter(field, () => this.message(message)) ?? this.#asJson(message)
  }

  #asJson(message: DescMessage): Message {
    const registry = this.#registry
    if (!this.#hasCheckedNames) checkPropertyNames(registry)
    this.#hasCheckedNames = true
    return {
      type: jsonText,
      read: (body, budget) => {
        if (body.length > jsonMessageBytesMax)
          return new InexactCell(
            `becomes JSON text, and has more than ${jsonMessageBytesMax} bytes`,
          )
        chargeProtobufCost(message, body, { registry, budget })
        const mismatch = wireMismatch({ reader: message, writer: message }, body, true)
        if (mismatch !== undefined)
          return new InexactCell(`cannot be converted to JSON: ${formatMismatch(mismatch)}`)
        try {
          return protobufToJson(message, body, { registry, showsLogicalTypes: false })
        } catch (cause) {
          return new InexactCell(`cannot be converted to JSON: ${problemOf(cause)}`)
        }
      },
    }
  }
}

/** `FeatureSet_FieldPresence.IMPLICIT`: an absent field has the zero of its type. */
const implicitPresence: DescField['presence'] = 2

function structOf(byNumber: ReadonlyMap<number, Slot>): Message {
  const slots = [...byNumber.values()]
  const positions = new Map([...byNumber].map(([number, slot], at) => [number, { slot, at }]))
  return {
    type: { kind: 'struct', fields: slots.flatMap(({ columns }) => columns) },
    read: (body, budget) => {
      budget.spend(slots.length)
      const input = new ProtobufInput(body, budget)
      const found: (Cell[] | undefined)[] = slots.map(() => undefined)
      const cells: Cell[] = []
      let chosen: Map<string, number> | undefined
      let current: Slot | undefined
      try {
        while (input.remaining > 0) {
          current = undefined
          const tag = input.uint32()
          const position = positions.get(tag >>> 3)
          if (position === undefined)
            throw new InexactError(`has the field ${tag >>> 3}, which its schema does not declare`)
          const { slot, at } = position
          current = slot
          // The last field of a oneof wins.
          const earlier = slot.oneof === undefined ? at : (chosen?.get(slot.oneof) ?? at)
          if (earlier !== at) found[earlier] = undefined
          if (slot.oneof !== undefined) (chosen ??= new Map<string, number>()).set(slot.oneof, at)
          if (found[at] !== undefined) budget.spend()
          slot.add((found[at] ??= []), input, tag & 7)
        }
        let at = 0
        for (current of slots) current.end(found[at++] ?? none, cells, budget)
        return cells
      } catch (cause) {
        throw current === undefined ? cause : inside(current.name, cause)
      }
    },
  }
}

type Collector = Pick<Slot, 'add' | 'end'>

/** The last scalar wins. The occurrences of a message are merged, which is the same as joining their bytes. */
function singularOf(value: Value, isImplicit: boolean): Collector {
  if ('wireType' in value)
    return {
      add: (parts, input, wireType) => (parts[0] = input.scalar(value, wireType)),
      end: (parts, cells) => cells.push(parts[0] ?? (isImplicit ? value.zero : null)),
    }
  return {
    add: (parts, input, wireType) => parts.push(input.scalar(scalarOf('bytes'), wireType)),
    end: (parts, cells, budget) => {
      const bodies = parts.filter(isBytes)
      const body = bodies.length === 1 ? bodies[0] : undefined
      const isAbsent = bodies.length === 0 && !isImplicit
      cells.push(isAbsent ? null : value.read(body ?? concatBytes(bodies), budget))
    },
  }
}

function listOf(value: Value): Collector {
  return {
    add: (parts, input, wireType) => {
      if (!('wireType' in value)) parts.push(value.read(input.message(wireType), input.budget))
      else if (wireType !== delimited || value.wireType === delimited)
        parts.push(input.scalar(value, wireType))
      else
        for (const packed = new ProtobufInput(input.bytes(), input.budget); packed.remaining > 0;) {
          input.budget.spend()
          parts.push(value.read(packed))
        }
    },
    end: (parts, cells) => cells.push(parts),
  }
}

function mapOf(key: Scalar, value: Value): Collector {
  const slotOf = (name: string, of: Value): Slot => ({
    name,
    oneof: undefined,
    columns: [],
    ...singularOf(of, true),
  })
  const entry = structOf(
    new Map([
      [1, slotOf('key', key)],
      [2, slotOf('value', value)],
    ]),
  )
  return {
    add: listOf(entry).add,
    end: (parts, cells) => {
      const entries = parts.map(cellsOf).map(([name = null, item = null]) => [name, item] as const)
      cells.push(mapCell(new Map(entries)))
    },
  }
}

/** A wrapper is its value, and Confluent's decimal is its text. */
function unwrapped({ file, typeName }: DescMessage, struct: Message): Message {
  const [first] = struct.type.kind === 'struct' ? struct.type.fields : []
  if (file.name === 'google/protobuf/wrappers' && first !== undefined)
    return {
      type: first.type,
      read: (body, budget) => cellsOf(struct.read(body, budget))[0] ?? null,
    }
  if (typeName !== 'confluent.type.Decimal') return struct
  return {
    type: text,
    read: (body, budget) => {
      const [value, precision, scale] = cellsOf(struct.read(body, budget))
      const decimal = logicalTypes.get(typeName)?.format({ value, precision, scale })
      if (decimal === undefined) return new InexactCell('is not a valid decimal')
      budget.spend(stepsOfName(decimal))
      return decimal
    },
  }
}

/** The microseconds, and the nanoseconds that remain. Most clocks have nanoseconds, so they must not be invalid. */
function timestampCells([seconds, nanos]: Row): Row {
  if (typeof seconds !== 'bigint' || typeof nanos !== 'number') return [null, null]
  const micros = seconds * 1_000_000n + BigInt(Math.floor(nanos / 1000))
  if (nanos < 0 || nanos > 999_999_999 || BigInt.asIntN(64, micros) !== micros)
    return [new InexactCell(`is not a valid timestamp: ${seconds} s and ${nanos} ns`), null]
  return [micros, nanos % 1000]
}

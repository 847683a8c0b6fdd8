/** Maps an Avro schema to columns, and decodes its records to their cells. It generates no code. */
import { AvroInput } from '../avro/binary.ts'
import { unscaledOf } from '../../../../base/decimal.ts'
import { logicalText } from '../avro/logical-types.ts'
import { parseAvro } from '../avro/parse.ts'
import { datumDecoder, readChoice } from '../avro/scalar-decoder.ts'
import {
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  branchName,
  isScalar,
  type LogicalType,
  shortName,
} from '../avro/types.ts'
import { avroJsonPart } from '../avro/values.ts'
import { printJson } from '../../../../base/json-value.ts'
import { stepsOfName } from '../limits.ts'
import { StepBudget } from '../../../../base/step-budget.ts'
import { schemaHeaderBytes } from '../../../../protocol/core/record/schema-id.ts'
import {
  InexactError,
  inside,
  jsonText,
  mapCell,
  microsOf,
  readerOf,
  type RowFormat,
  type SourceType,
  TypeWalk,
} from './record-reader.ts'
import { type Cell, InexactCell } from './cells.ts'
import { decimalPrecisionMax, zonedTimestampText } from './text-types.ts'

interface Mapped {
  readonly type: SourceType
  readonly read: (input: AvroInput) => Cell
}

type Walk = TypeWalk<AvroType>

const text = { kind: 'string' } as const

export const avroRows: RowFormat = (source) => {
  const schema = parseAvro(source, { budget: new StepBudget(), isNew: false })
  const { type, read } = mapType(schema, new TypeWalk())
  const reader = readerOf(type, (value, budget) => {
    const input = new AvroInput(value, schemaHeaderBytes, budget)
    const cell = read(input)
    if (input.remaining > 0) throw new InexactError('is malformed: it has trailing bytes')
    return cell
  })
  return () => reader
}

function mapType(type: AvroType, walk: Walk): Mapped {
  if (isScalar(type, true)) return mapScalar(type)
  if (type.type === 'union') return mapUnion(type, walk) ?? asJson(type)
  const mapped = walk.enter(type, () => {
    if (type.type === 'record') return mapRecord(type, walk)
    walk.count()
    if (!('of' in type)) return undefined
    return (type.type === 'array' ? mapArray : mapMap)(mapType(type.of, walk))
  })
  return mapped ?? asJson(type)
}

function asJson(type: AvroType): Mapped {
  const read = avroJsonPart(type)
  return { type: jsonText, read: (input) => printJson(read(input)) }
}

function mapRecord(record: AvroRecord, walk: Walk): Mapped | undefined {
  if (record.fields.length === 0) return undefined
  const fields = record.fields.map(({ name, aliases, schema }) => {
    walk.count(name)
    return { name, keys: [name, ...aliases], ...mapType(schema, walk) }
  })
  return {
    type: { kind: 'struct', fields },
    read: (input) => {
      input.budget?.spend(fields.length)
      const cells: Cell[] = []
      try {
        for (const { read } of fields) cells.push(read(input))
      } catch (cause) {
        throw inside(fields[cells.length]?.name ?? '', cause)
      }
      return cells
    },
  }
}

/** A union of several types besides null is a struct with one field for each, of which one is set. */
function mapUnion(union: AvroUnion, walk: Walk): Mapped | undefined {
  const others = union.branches.filter(({ type }) => type !== 'null')
  const [first] = others
  if (first === undefined) return { type: text, read: (input) => readChoice(nulls(union), input) }
  if (others.length === 1) {
    const { type, read } = mapType(first, walk)
    return {
      type,
      read: (input) => (readChoice(union.branches, input) === first ? read(input) : null),
    }
  }
  return walk.enter(union, () => {
    const fields = others.map((branch) => {
      const key = branchName(branch)
      walk.count(key)
      const keys = [key, ...('aliases' in branch ? branch.aliases : [])]
      return { name: shortName(key), keys, isBranch: true as const, ...mapType(branch, walk) }
    })
    const choices = union.branches.map((branch) => fields[others.indexOf(branch)])
    const slots = choices.map((field) => ({ field }))
    return {
      type: { kind: 'struct', fields },
      read: (input) => {
        const { field } = readChoice(slots, input)
        if (field === undefined) return null
        input.budget?.spend(fields.length)
        return fields.map((one) => (one === field ? one.read(input) : null))
      },
    }
  })
}

const nulls = ({ branches }: AvroUnion): readonly null[] => branches.map(() => null)

function mapArray({ type, read }: Mapped): Mapped {
  return {
    type: { kind: 'list', element: type },
    read: (input) => {
      const items: Cell[] = []
      try {
        for (let count = input.blockCount(); count > 0; count = input.blockCount())
          for (input.budget?.spend(count); count > 0; count--) items.push(read(input))
      } catch (cause) {
        throw inside(items.length, cause)
      }
      return items
    },
  }
}

function mapMap({ type, read }: Mapped): Mapped {
  return {
    type: { kind: 'map', key: text, value: type },
    read: (input) => {
      const entries = new Map<string, Cell>()
      for (let count = input.blockCount(); count > 0; count = input.blockCount())
        for (input.budget?.spend(count); count > 0; count--)
          entries.set(input.string(), read(input))
      return mapCell(entries)
    },
  }
}

function mapScalar(type: AvroType): Mapped {
  const logical = type.logical && mapLogical(type, type.logical)
  if (logical !== undefined) return logical
  const read = datumDecoder(type, type) as Mapped['read'] // decoder: only a logical type has another datum
  if (type.isZonedTimestamp === true) return { type: zonedTimestampText, read }
  if (type.type === 'bytes' || type.type === 'fixed') return { type: { kind: 'binary' }, read }
  const kinds = ['boolean', 'int', 'long', 'float', 'double'] as const
  return { type: { kind: kinds.find((kind) => kind === type.type) ?? 'string' }, read }
}

/** Returns undefined for a timestamp in nanoseconds, which only its `long` holds exactly. */
function mapLogical(type: AvroType, logical: LogicalType): Mapped | undefined {
  const { kind, scale, precision = Infinity } = logical
  if (kind === 'date') return { type: { kind }, read: (input) => input.int() }
  if (kind === 'timestamp' || kind === 'local-timestamp') {
    if (scale > 6) return undefined
    return {
      type: { kind: kind === 'timestamp' ? 'timestamptz' : 'timestamp' },
      read: scale === 6 ? (input) => input.long() : (input) => microsOf(input.long()),
    }
  }
  if (kind === 'decimal' && precision <= decimalPrecisionMax && scale >= 0 && scale <= precision) {
    const limit = 10n ** BigInt(precision)
    return {
      type: { kind, precision, scale },
      read: (input) => {
        const unscaled = unscaledOf(type.type === 'fixed' ? input.fixed(type.size) : input.bytes())
        if (unscaled < limit && unscaled > -limit) return unscaled
        return new InexactCell(`has more than the ${precision} digits of its decimal type`)
      },
    }
  }
  const decode = datumDecoder(type, type)
  return {
    type: text,
    read: (input) => {
      const formatted = logicalText(logical, decode(input))
      input.budget?.spend(stepsOfName(formatted))
      return formatted
    },
  }
}

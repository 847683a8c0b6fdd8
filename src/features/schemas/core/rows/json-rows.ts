/**
 * Maps a JSON Schema to columns, and decodes its records to their cells. It checks only that each value fits its column,
 * and does not validate the record. A part that can have several types stays JSON text.
 */
import { textOf } from '../../../../base/bytes.ts'
import { loneSurrogateMessage } from '../../../../base/well-formed.ts'
import { parseDecimal, unscaledAt } from '../../../../base/decimal.ts'
import { zonedTimestampName } from '../avro/logical-types.ts'
import { type JsonDocument, parseJsonSchema } from '../json/parse.ts'
import {
  formatJson,
  isList,
  isObject,
  itemsOf,
  type Json,
  JsonNumber,
  type JsonObject,
  parseJson,
  printJson,
  stringsOf,
} from '../../../../base/json-value.ts'
import { quoted, StepBudget } from '../../../../base/step-budget.ts'
import { schemaHeaderBytes } from '../../../../protocol/core/record/schema-id.ts'
import {
  InexactError,
  jsonText,
  mapCell,
  readerOf,
  type RowFormat,
  type SourceField,
  type SourceType,
  TypeWalk,
} from './record-reader.ts'
import { type Cell, InexactCell } from './cells.ts'
import { decimalOf, decimalText, int64Of, textFormats, zonedTimestampText } from './text-types.ts'

interface Mapped {
  readonly type: SourceType
  /** Never receives null. */
  readonly read: (json: Json, budget: StepBudget) => Cell
}

const text = { kind: 'string' } as const
const asJson: Mapped = { type: jsonText, read: (json) => printJson(json) }
/** Holds the properties that an open object does not declare. */
const extraField: SourceField = { name: '_extra', keys: ['#additionalProperties'], type: text }

const scalars = new Map<string, Mapped>([
  ['string', { type: text, read: stringOf }],
  ['integer', { type: { kind: 'long' }, read: longOf }],
  ['number', { type: { kind: 'double' }, read: doubleOf }],
  [
    'boolean',
    {
      type: { kind: 'boolean' },
      read: (json) => (typeof json === 'boolean' ? json : mismatch(json, 'a boolean')),
    },
  ],
])

export const jsonRows: RowFormat = (source, headerBytes = schemaHeaderBytes) => {
  const document = parseJsonSchema(source, { isNew: false })
  const mapped = new JsonMapper(document).map(document.root)
  const reader = readerOf(mapped.type, (value, budget) =>
    cellOf(mapped, parseJson(textOf(value.subarray(headerBytes)), budget), budget),
  )
  return () => reader
}

function cellOf({ read }: Mapped, json: Json | undefined, budget: StepBudget): Cell {
  return json === undefined || json === null ? null : read(json, budget)
}

class JsonMapper {
  readonly #document: JsonDocument
  readonly #walk = new TypeWalk<JsonObject>()
  readonly #budget = new StepBudget()

  constructor(document: JsonDocument) {
    this.#document = document
  }

  map(schema: Json | undefined): Mapped {
    const parts = this.#partsOf(schema)
    const typed = parts.find((part) => typeOf(part) !== undefined)
    const type = typed && typeOf(typed)
    if (typed === undefined || type === undefined) return asJson
    if (type !== 'array' && type !== 'object')
      return formatted(type, parts) ?? scalars.get(type) ?? asJson
    // A recursive schema reaches the same declaration again, but possibly through another `$ref`.
    const declaration = parts.find((part) => part.has('properties') || part.has('items')) ?? typed
    const mapInside = (): Mapped => (type === 'array' ? this.#array(parts) : this.#object(parts))
    return this.#walk.enter(declaration, mapInside) ?? asJson
  }

  /** The schemas that every value other than null must match. */
  #partsOf(schema: Json | undefined): readonly JsonObject[] {
    const parts = new Set(isObject(schema) ? [schema] : [])
    for (const part of parts) {
      const [all, any, one] = [part.get('allOf'), part.get('anyOf'), part.get('oneOf')]
      this.#budget.spend(1 + itemsOf(all).length + itemsOf(any).length + itemsOf(one).length)
      const choices = [any, one].map((list) => itemsOf(list).filter((item) => !isNullType(item)))
      const only = choices.filter(({ length }) => length === 1).flat()
      for (const next of [this.#document.targets.get(part), ...itemsOf(all), ...only])
        if (isObject(next)) parts.add(next)
    }
    return [...parts]
  }

  #array(parts: readonly JsonObject[]): Mapped {
    const items = keywordIn(parts, 'items')
    if (isList(items) || keywordIn(parts, 'prefixItems') !== undefined) return asJson
    this.#walk.count()
    const item = this.map(items)
    return {
      type: { kind: 'list', element: item.type },
      read: (json, budget) =>
        isList(json) ? json.map((one) => partOf(item, one, budget)) : mismatch(json, 'an array'),
    }
  }

  #object(parts: readonly JsonObject[]): Mapped {
    const declared = new Map<string, Json>()
    for (const part of parts) {
      const properties = part.get('properties')
      for (const [name, schema] of isObject(properties) ? properties : []) {
        this.#budget.spend()
        if (!declared.has(name)) declared.set(name, schema)
      }
    }
    const hasPatterns = keywordIn(parts, 'patternProperties') !== undefined
    const others = hasPatterns ? true : keywordIn(parts, 'additionalProperties')
    if (declared.size > 0) return this.#struct(declared, others !== false)
    if (!isObject(others)) return asJson
    this.#walk.count()
    const value = this.map(others)
    return {
      type: { kind: 'map', key: text, value: value.type },
      read: (json, budget) => {
        if (!isObject(json)) return mismatch(json, 'an object')
        const entries = new Map<Cell, Cell>()
        for (const [key, one] of json) entries.set(stringOf(key), partOf(value, one, budget))
        return mapCell(entries)
      },
    }
  }

  #struct(declared: JsonObject, isOpen: boolean): Mapped {
    const fields = [...declared].map(([name, schema]) => {
      this.#walk.count(name)
      return { name, keys: [name], ...this.map(schema) }
    })
    return {
      type: { kind: 'struct', fields: isOpen ? [...fields, extraField] : fields },
      read: (json, budget) => {
        if (!isObject(json)) return mismatch(json, 'an object')
        budget.spend(Math.max(0, fields.length - json.size))
        const cells = fields.map((field) => partOf(field, json.get(field.name), budget))
        let extra: Map<string, Json> | undefined
        for (const name of json.keys()) {
          if (declared.has(name)) continue
          if (!isOpen)
            throw new InexactError(`has the property ${quoted(name)}, which its schema forbids`)
          extra = (extra ?? new Map<string, Json>()).set(name, json.get(name) ?? null)
        }
        return extra === undefined ? cells : [...cells, printJson(extra)]
      },
    }
  }
}

function partOf(mapped: Mapped, json: Json | undefined, budget: StepBudget): Cell {
  try {
    return cellOf(mapped, json, budget)
  } catch (cause) {
    if (cause instanceof InexactError) return new InexactCell(cause.message)
    throw cause
  }
}

/** Kafka Connect's converter writes the name of a logical type as the `title`. */
function formatted(type: string, parts: readonly JsonObject[]): Mapped | undefined {
  const format = keywordIn(parts, 'format')
  if (format === 'decimal' && (type === 'string' || type === 'number')) {
    const integerOf = (json: Json | undefined): number =>
      json instanceof JsonNumber && json.isInteger() ? Number(json.text) : NaN
    const decimal = decimalText(
      integerOf(keywordIn(parts, 'precision')),
      integerOf(keywordIn(parts, 'scale')),
    )
    return decimal && { type: decimal, read: digitsOf }
  }
  const isZoned = keywordIn(parts, 'title') === zonedTimestampName
  const textType = isZoned ? zonedTimestampText : textFormats.get(format)
  if (type !== 'string' || textType === undefined) return undefined
  return { type: textType, read: format === 'int64' ? digitsOf : stringOf }
}

function digitsOf(json: Json): string {
  return json instanceof JsonNumber ? json.text : stringOf(json)
}

function keywordIn(parts: readonly JsonObject[], keyword: string): Json | undefined {
  return parts.find((part) => part.has(keyword))?.get(keyword)
}

function isNullType(schema: Json): boolean {
  return isObject(schema) && schema.get('type') === 'null'
}

/** The only type besides null that a schema allows, if it has one. */
function typeOf(schema: JsonObject): string | undefined {
  const type = schema.get('type')
  if (type !== undefined) {
    const names = stringsOf(isList(type) ? type : [type]).filter((name) => name !== 'null')
    return names.length === 1 ? names[0] : undefined
  }
  if (schema.has('properties')) return 'object'
  const values = schema.has('const') ? [schema.get('const')] : itemsOf(schema.get('enum'))
  const isText = values.every((value) => typeof value === 'string' || value === null)
  return values.length > 0 && isText ? 'string' : undefined
}

function mismatch(json: Json, expected: string): never {
  throw new InexactError(`is ${formatJson(json)}, but its column needs ${expected}`)
}

function stringOf(json: Json): string {
  if (typeof json !== 'string') return mismatch(json, 'a string')
  if (!json.isWellFormed()) throw new InexactError(loneSurrogateMessage)
  return json
}

function longOf(json: Json): number | bigint {
  if (!(json instanceof JsonNumber)) return mismatch(json, 'an integer')
  if (json.text.length < 16 && json.isInteger()) return Number(json.text)
  return int64Of(json.text) ?? mismatch(json, 'an integer of 64 bits')
}

/** A number is exact if its double prints as that number again: in the shortest form, or with as many digits. */
function doubleOf(json: Json): number {
  if (!(json instanceof JsonNumber)) return mismatch(json, 'a number')
  const double = Number(json.text)
  if (String(double) === json.text) return double
  const written = decimalOf(json.text)
  if (written !== undefined && Number.isFinite(double)) {
    const digitCount = Math.min(100, String(written.unscaled).replace('-', '').length)
    for (const form of [String(double), double.toPrecision(digitCount)]) {
      const printed = parseDecimal(form)
      if (printed !== undefined && unscaledAt(printed, written.scale) === written.unscaled)
        return double
    }
  }
  return mismatch(json, 'a number that a double can hold')
}

/** Parses and validates an Avro schema, following "Schema Declaration" and "Names" in the Avro 1.12 specification. */
import { type StepBudget, quoted, SchemaError } from '../../../../base/step-budget.ts'
import { type SchemaSource } from '../format.ts'
import {
  isList,
  isObject,
  type Json,
  JsonNumber,
  type JsonObject,
  parseJson,
  formatJson,
  stringsOf,
} from '../../../../base/json-value.ts'
import { withLogicalType } from './logical-types.ts'
import {
  type AvroField,
  type AvroRecord,
  type AvroType,
  branchName,
  fullName,
  namespaceOf,
  primitives,
  shortName,
  formatType,
} from './types.ts'

interface ParserPosition {
  readonly namespace: string
  /** The path of the current field, for error messages. */
  readonly path: string
}

const identifier = /^[\p{L}_][\p{L}\p{N}_]*$/u

/** A string or a comment. Either may be unterminated, so that the search never restarts inside it. */
const stringOrComment = /"[^"\\]*(?:\\[^]?[^"\\]*)*"?|\/\/[^\n\r]*|\/\*[^]*?(?:\*\/|$)/g

/** Parses the JSON of a schema. Like Avro's Java library, it allows comments. Errors keep their line and column. */
export function parseAvroJson(text: string): Json {
  const isComment = (match: string): boolean =>
    match.startsWith('//') || (match.startsWith('/*') && match.endsWith('*/'))
  return parseJson(
    text.replace(stringOrComment, (match) =>
      isComment(match) ? match.replace(/[^\n]/g, ' ') : match,
    ),
  )
}

/** Throws `SchemaError`. Names and defaults are validated only for a new schema. */
export function parseAvro(
  { text, imports }: SchemaSource,
  { budget, isNew }: { readonly budget: StepBudget; readonly isNew: boolean },
): AvroType {
  const known = new Map<string, AvroType>()
  for (const each of imports) new AvroParser(known, false).parse(each.text)
  const parser = new AvroParser(known, isNew)
  const schema = parser.parse(text)
  if (isNew) for (const record of parser.records) checkDefaults(record, budget)
  return schema
}

class AvroParser {
  readonly records: AvroRecord[] = []
  readonly #known: Map<string, AvroType>
  readonly #defined = new Set<string>()
  /** The records whose fields are being parsed. */
  readonly #open = new Set<string>()
  readonly #isStrict: boolean

  constructor(known: Map<string, AvroType>, isStrict: boolean) {
    this.#known = known
    this.#isStrict = isStrict
  }

  parse(text: string): AvroType {
    return this.#type(parseAvroJson(text), { namespace: '', path: 'the schema' })
  }

  #type(json: Json | undefined, position: ParserPosition): AvroType {
    if (typeof json === 'string') return this.#byName(json, position)
    if (isList(json)) return this.#union(json, position)
    const type = isObject(json) ? json.get('type') : undefined
    if (!isObject(json) || typeof type !== 'string')
      throw schemaError(
        position,
        `needs a type such as "string" or {"type":"record",…}, but has ${formatJson(json)}`,
      )
    if (type === 'array') return { type, of: this.#type(json.get('items'), position) }
    if (type === 'map') return { type, of: this.#type(json.get('values'), position) }
    if (type === 'record' || type === 'error') return this.#record(json, position)
    if (type === 'enum') return this.#enum(json, position)
    if (type !== 'fixed') {
      const found = this.#byName(type, position)
      return 'name' in found ? found : withLogicalType(found, json)
    }
    const size = json.get('size')
    if (!(size instanceof JsonNumber) || !/^\d{1,9}$/.test(size.text))
      throw schemaError(position, 'is of type fixed but has no size')
    const fixed = { type, ...this.#names(json, position), size: Number(size.text) } as const
    return this.#define(withLogicalType(fixed, json), position)
  }

  #byName(name: string, position: ParserPosition): AvroType {
    const type = primitives.find((each) => each === name)
    if (type !== undefined) return { type }
    // A type without a namespace is also visible from within a namespace. Since Avro 1.12, that applies only once its
    // record is complete.
    const bare = this.#isStrict && this.#open.has(name) ? undefined : this.#known.get(name)
    const found = this.#known.get(fullName(name, position.namespace)) ?? bare
    if (found !== undefined) return found
    const hint = 'define it before it is used, or list its subject in the references'
    throw schemaError(position, `has the unknown type ${quoted(name)}: ${hint}`)
  }

  #union(items: readonly Json[], position: ParserPosition): AvroType {
    const branches = items.map((item) => this.#type(item, position))
    if (branches.some(({ type }) => type === 'union'))
      throw schemaError(position, 'has a union that directly contains another union')
    rejectDuplicates(branches.map(branchName), position, 'branch')
    return { type: 'union', branches }
  }

  #enum(json: JsonObject, position: ParserPosition): AvroType {
    const given = json.get('symbols')
    const symbols = stringsOf(given)
    if (!isList(given) || given.length !== symbols.length)
      throw schemaError(position, 'is an enum, but its symbols are not a list of strings')
    for (const symbol of symbols) this.#checkName(symbol, position)
    rejectDuplicates(symbols, position, 'symbol')
    const fallback = json.get('default')
    const known = symbols.find((symbol) => symbol === fallback)
    if (this.#isStrict && typeof fallback === 'string' && known === undefined)
      throw schemaError(
        position,
        `has the default ${quoted(fallback)}, which is not one of its symbols`,
      )
    const names = this.#names(json, position)
    return this.#define({ type: 'enum', ...names, symbols, default: known }, position)
  }

  #record(json: JsonObject, position: ParserPosition): AvroType {
    const record: AvroRecord = { type: 'record', ...this.#names(json, position), fields: [] }
    this.#define(record, position)
    this.records.push(record)
    const within = { namespace: namespaceOf(record.name), path: shortName(record.name) }
    const fields = json.get('fields')
    if (!isList(fields)) throw schemaError(within, 'is a record but has no list of fields')
    this.#open.add(record.name)
    for (const field of fields) record.fields.push(this.#field(field, within))
    this.#open.delete(record.name)
    const names = record.fields.map(({ name }) => name)
    rejectDuplicates(names, within, 'field')
    markVariableDecimal(record, json)
    return record
  }

  #field(json: Json, within: ParserPosition): AvroField {
    const name = isObject(json) ? json.get('name') : undefined
    if (!isObject(json) || typeof name !== 'string')
      throw schemaError(within, `has a field without a name: ${formatJson(json)}`)
    this.#checkName(name, within)
    const schema = this.#type(json.get('type'), { ...within, path: `${within.path}.${name}` })
    return { name, schema, aliases: stringsOf(json.get('aliases')), default: json.get('default') }
  }

  #names(json: JsonObject, position: ParserPosition): { name: string; aliases: readonly string[] } {
    const given = json.get('name')
    if (typeof given !== 'string')
      throw schemaError(position, 'has a record, enum or fixed without a name')
    const namespace = json.get('namespace')
    const name = fullName(given, typeof namespace === 'string' ? namespace : position.namespace)
    for (const part of name.split('.')) this.#checkName(part, position)
    if (primitives.some((each) => each === name))
      throw schemaError(position, `uses the reserved name ${quoted(name)} for a named type`)
    const aliases = stringsOf(json.get('aliases')).map((alias) =>
      fullName(alias, namespaceOf(name)),
    )
    return { name, aliases }
  }

  #define(schema: Extract<AvroType, { name: string }>, position: ParserPosition): AvroType {
    if (this.#defined.has(schema.name))
      throw schemaError(
        position,
        `redefines ${schema.name}: after the first definition, refer to it by name`,
      )
    this.#defined.add(schema.name)
    this.#known.set(schema.name, schema)
    return schema
  }

  #checkName(name: string, position: ParserPosition): void {
    if (!this.#isStrict || identifier.test(name)) return
    throw schemaError(
      position,
      `has the invalid name ${quoted(name)}: use only letters, digits and underscores`,
    )
  }
}

/** Debezium writes a decimal column without a declared scale as a record of the scale and the unscaled value. */
function markVariableDecimal(record: AvroRecord, json: JsonObject): void {
  const shape = record.fields.map(({ name, schema }) => `${name} ${schema.type}`).join()
  const [, value] = record.fields
  const isNamed = [record.name, json.get('connect.name')].includes(
    'io.debezium.data.VariableScaleDecimal',
  )
  if (!isNamed || value === undefined || shape !== 'scale int,value bytes') return
  record.logical = { kind: 'big-decimal', scale: 0 }
  record.fields[1] = { ...value, schema: { type: 'bytes', logical: { kind: 'decimal', scale: 0 } } }
}

function checkDefaults(record: AvroRecord, budget: StepBudget): void {
  for (const { name, schema, default: value } of record.fields) {
    if (value === undefined || isDefaultOf(schema, value, budget)) continue
    const path = `${shortName(record.name)}.${name}`
    throw schemaError(
      { path },
      `has the type ${formatType(schema)}, but its default is ${formatJson(value)}`,
    )
  }
}

/** Whether a value is a valid default for a type. As of Avro 1.12, the default of a union can match any branch. */
function isDefaultOf(schema: AvroType, value: Json | undefined, budget: StepBudget): boolean {
  const fits = (inner: AvroType, item: Json | undefined): boolean =>
    budget.descend(() => isDefaultOf(inner, item, budget))
  switch (schema.type) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
    case 'long':
      return isIntegerOf(schema.type, value)
    case 'float':
    case 'double':
      return value instanceof JsonNumber || (typeof value === 'string' && notFinite.test(value))
    case 'array':
      return isList(value) && value.every((item) => fits(schema.of, item))
    case 'map':
      return isObject(value) && value.values().every((item) => fits(schema.of, item))
    case 'union':
      return schema.branches.some((branch) => fits(branch, value))
    case 'record':
      return (
        isObject(value) &&
        schema.fields.every((field) =>
          fits(field.schema, value.has(field.name) ? value.get(field.name) : field.default),
        )
      )
    default:
      return typeof value === 'string'
  }
}

/** The strings that represent the numbers which JSON cannot. */
export const notFinite = /^(NaN|-?Infinity)$/

/** Whether a value is an integer that fits in 32 bits (`int`) or 64 bits (`long`). */
function isIntegerOf(type: 'int' | 'long', value: Json | undefined): value is JsonNumber {
  if (!(value instanceof JsonNumber) || !value.isInteger() || value.text.length > 20) return false
  const integer = BigInt(value.text)
  return BigInt.asIntN(type === 'int' ? 32 : 64, integer) === integer
}

function rejectDuplicates(names: readonly string[], position: ParserPosition, what: string): void {
  const seen = new Set<string>()
  for (const name of names) {
    if (seen.has(name)) throw schemaError(position, `has the duplicate ${what} ${quoted(name)}`)
    seen.add(name)
  }
}

function schemaError({ path }: Pick<ParserPosition, 'path'>, what: string): SchemaError {
  return new SchemaError(`${path} ${what}`)
}

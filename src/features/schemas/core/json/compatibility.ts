/**
 * Checks whether every value that is valid under a writer's JSON Schema is also valid under a reader's. That is
 * undecidable in general, so this file implements the rules that Confluent documents for its registry and reports any
 * other change as undetermined. Like Confluent, it treats `oneOf` as `anyOf` and `format` as an annotation.
 */
import { type StepBudget } from '../../../../base/step-budget.ts'
import { type Incompatibility } from '../format.ts'
import {
  isList,
  isObject,
  itemsOf,
  type Json,
  JsonNumber,
  type JsonObject,
  printJson,
  formatJson,
  stringsOf,
} from '../../../../base/json-value.ts'
import { incompatible, PairWalk, undetermined, within } from '../pair-walk.ts'
import { arrays, objects } from './containers.ts'
import { numbers, strings } from './limits.ts'
import { isSchema, type JsonDocument, type JsonSchema, typeNames } from './parse.ts'

type JsonWalk = PairWalk<JsonSchema>

/** Keywords without a compatibility rule. A reader may use one only with the same value as the writer. */
const withoutRules = [
  ...['if', 'then', 'else', 'contains', 'minContains', 'maxContains', 'propertyNames'],
  ...['unevaluatedProperties', 'unevaluatedItems', '$dynamicRef', '$recursiveRef'],
]
const anything: JsonObject = new Map()

export function jsonIncompatibilities(
  { reader, writer }: { readonly reader: JsonDocument; readonly writer: JsonDocument },
  budget: StepBudget,
): readonly Incompatibility[] {
  const rules = new JsonRules(new Map([...reader.targets, ...writer.targets]))
  const walk: JsonWalk = new PairWalk((...pair) => rules.compare(...pair), budget)
  return within('$', walk.compare(reader.root, writer.root))
}

class JsonRules {
  readonly #targets: JsonDocument['targets']

  constructor(targets: JsonDocument['targets']) {
    this.#targets = targets
  }

  compare(reader: JsonSchema, given: JsonSchema, walk: JsonWalk): readonly Incompatibility[] {
    if (reader === true || given === false) return []
    if (reader === false)
      return incompatible(
        'is allowed by the writer schema, but the reader schema allows no value there',
      )
    if (this.#isSame(reader, given, { walk, open: new Map() })) return []
    const writer = given === true ? anything : given
    const target = this.#targets.get(writer)
    // Every value satisfies all parts of the writer's schema (`$ref`, `allOf`), so one part that the reader accepts is
    // sufficient.
    const parts = [...(target === undefined ? [] : [target]), ...schemasAt(writer, 'allOf')]
    const ofParts = parts.map((part) => walk.compare(reader, part))
    if (ofParts.some(({ length }) => length === 0)) return []
    const options = alternativesOf(writer)
    const ofOptions = options?.flatMap((option) => walk.compare(reader, option))
    if (ofOptions?.length === 0) return []
    const direct = this.#checkConstraints(reader, writer, walk)
    if (direct.length === 0 || hasOwnRules(writer)) return direct
    return ofOptions ?? (ofParts.length === 1 ? ofParts.flat() : direct)
  }

  /** Checks each constraint of the reader's schema against the writer's schema. */
  #checkConstraints(
    reader: JsonObject,
    writer: JsonObject,
    walk: JsonWalk,
  ): readonly Incompatibility[] {
    const target = this.#targets.get(reader)
    const parts = [...(target === undefined ? [] : [target]), ...schemasAt(reader, 'allOf')]
    const same = { walk, open: new Map() }
    const changed = withoutRules.filter(
      (key) => reader.has(key) && !this.#isSame(reader.get(key), writer.get(key), same),
    )
    return [
      ...parts.flatMap((part) => walk.compare(part, writer)),
      ...anyAlternative(reader, writer, walk),
      ...negation(reader, writer, walk),
      ...changed.flatMap((key) =>
        undetermined(`has a different "${key}" keyword, for which there is no compatibility rule`),
      ),
      ...ownRules(reader, writer, walk),
    ]
  }

  /** Whether two subschemas are structurally equal, including the targets of their `$ref`s. */
  #isSame(
    one: Json | undefined,
    other: Json | undefined,
    context: { readonly walk: JsonWalk; readonly open: Map<Json, Json> },
  ): boolean {
    const isSame = (left: Json | undefined, right: Json | undefined): boolean =>
      context.walk.budget.descend(() => this.#isSame(left, right, context))
    if (isList(one) && isList(other))
      return one.length === other.length && one.every((item, at) => isSame(item, other[at]))
    if (one instanceof JsonNumber && other instanceof JsonNumber) return one.text === other.text
    if (!isObject(one) || !isObject(other)) return one === other
    if (context.open.get(one) === other) return true
    context.open.set(one, other)
    return (
      one.size === other.size &&
      [...one].every(([key, item]) => isSame(item, other.get(key))) &&
      isSame(this.#targets.get(one), this.#targets.get(other))
    )
  }
}

function schemasAt(schema: JsonObject, key: string): readonly JsonSchema[] {
  return itemsOf(schema.get(key)).filter(isSchema)
}

function alternativesOf(schema: JsonObject): readonly JsonSchema[] | undefined {
  const key = ['oneOf', 'anyOf'].find((each) => schema.has(each))
  return key === undefined ? undefined : schemasAt(schema, key)
}

/** Whether a schema has constraints of its own, rather than only referring to or combining other schemas. */
function hasOwnRules(schema: JsonObject): boolean {
  return ['type', 'properties', 'items', 'enum', 'const'].some((key) => schema.has(key))
}

/** Each of the writer's alternatives, or each of its types, must be accepted by one of the reader's alternatives. */
function anyAlternative(
  reader: JsonObject,
  writer: JsonObject,
  walk: JsonWalk,
): readonly Incompatibility[] {
  const types = itemsOf(writer.get('type'))
  const byType = types.map((type): JsonSchema => new Map(writer).set('type', type))
  const written = alternativesOf(writer) ?? (types.length > 1 ? byType : [writer])
  return ['oneOf', 'anyOf'].flatMap((key) => {
    if (!reader.has(key)) return []
    return written.flatMap((one) => {
      const attempts = schemasAt(reader, key).map((option) => walk.compare(option, one))
      if (attempts.some(({ length }) => length === 0)) return []
      const closest = attempts.find((found) => found.every(({ path }) => path !== ''))
      return (
        closest ??
        incompatible(
          `can be ${formatJson(one)} in the writer schema, which no alternative in the reader’s ${key} accepts`,
        )
      )
    })
  })
}

function negation(
  reader: JsonObject,
  writer: JsonObject,
  walk: JsonWalk,
): readonly Incompatibility[] {
  const [read, written] = [reader.get('not'), writer.get('not')]
  if (!isSchema(read)) return []
  if (!isSchema(written)) return undetermined('has a "not" keyword only in the reader schema')
  return walk.compare(written, read).length === 0
    ? []
    : incompatible('has a "not" keyword that excludes more values in the reader schema')
}

function ownRules(
  reader: JsonObject,
  writer: JsonObject,
  walk: JsonWalk,
): readonly Incompatibility[] {
  const [read, written] = [typesOf(reader), typesOf(writer)]
  const isRead = (type: string): boolean =>
    read.includes(type) || (type === 'integer' && read.includes('number'))
  const lost = written.filter((type) => !isRead(type))
  const shown = lost.length > 3 ? 'anything' : lost.join(' or ')
  if (lost.length > 0)
    return incompatible(
      `is ${shown} in the writer schema but ${read.join(' or ')} in the reader schema`,
    )
  const pair = { reader, writer }
  return [
    ...choices(reader, writer),
    ...(written.includes('string') ? strings(pair) : []),
    ...(written.includes('number') || written.includes('integer') ? numbers(pair) : []),
    ...(written.includes('object') ? objects(pair, walk) : []),
    ...(written.includes('array') ? arrays(pair, walk) : []),
  ]
}

/** The JSON types that a schema can accept. */
function typesOf(schema: JsonObject): readonly string[] {
  const type = schema.get('type')
  if (type !== undefined) return typeof type === 'string' ? [type] : stringsOf(type)
  const values = choicesOf(schema)
  return values === undefined ? typeNames : [...new Set(values.map(typeOfValue))]
}

function typeOfValue(value: Json): string {
  if (value instanceof JsonNumber) return value.isInteger() ? 'integer' : 'number'
  if (value === null) return 'null'
  return isList(value) ? 'array' : typeof value
}

function choicesOf(schema: JsonObject): readonly Json[] | undefined {
  const only = schema.get('const')
  if (only !== undefined) return [only]
  return schema.has('enum') ? itemsOf(schema.get('enum')) : undefined
}

function choices(reader: JsonObject, writer: JsonObject): readonly Incompatibility[] {
  const [read, written] = [choicesOf(reader), choicesOf(writer)]
  if (read === undefined) return []
  if (written === undefined)
    return incompatible(
      `is restricted to ${formatJson(read)} in the reader schema, but not in the writer schema`,
    )
  const known = new Set(read.map((value) => printJson(value, true)))
  const lost = written.filter((value) => !known.has(printJson(value, true)))
  return lost.length === 0
    ? []
    : incompatible(
        `allows values in the writer schema that the reader schema does not: ${formatJson(lost)}`,
      )
}

/**
 * JSON Schema compatibility rules for objects and arrays. Every property and item has a schema on both sides, even if
 * it is not listed. So adding a property to an open content model is incompatible: the writer may have stored any value
 * under that name.
 */
import { type Incompatibility } from '../format.ts'
import {
  isList,
  isObject,
  type Json,
  type JsonObject,
  stringsOf,
} from '../../../../base/json-value.ts'
import { incompatible, type PairWalk, undetermined, within } from '../pair-walk.ts'
import { counts, stricter } from './limits.ts'
import { isSchema, type JsonSchema } from './parse.ts'

type Pair = Readonly<Record<'reader' | 'writer', JsonObject>>
type JsonWalk = PairWalk<JsonSchema>

const emptyObject: JsonObject = new Map()

export function objects(pair: Pair, walk: JsonWalk): readonly Incompatibility[] {
  const { reader, writer } = pair
  const names = new Set([
    ...mapAt(reader, 'properties').keys(),
    ...mapAt(writer, 'properties').keys(),
  ])
  return [
    ...[...names].flatMap((name) => within(`.${name}`, property(pair, name, walk))),
    ...required(pair),
    ...otherProperties(pair, walk),
    ...counts(pair, 'Properties'),
    ...dependencies(pair, walk),
  ]
}

function property(
  { reader, writer }: Pair,
  name: string,
  walk: JsonWalk,
): readonly Incompatibility[] {
  const [read, written] = [schemasOf(reader, name, walk), schemasOf(writer, name, walk)]
  const found = read.flatMap((one) => {
    const attempts = written.map((other) => walk.compare(one, other))
    return attempts.some(({ length }) => length === 0) ? [] : (attempts[0] ?? [])
  })
  if (found.length === 0) return found
  if (!mapAt(writer, 'properties').has(name) && written.includes(true))
    return incompatible(
      'is defined only by the reader, and the writer has an open content model that allows any value there. To be able to add properties, set additionalProperties to false from the first version',
    )
  return read.includes(false)
    ? incompatible('is allowed by the writer schema, but not by the reader’s closed content model')
    : found
}

/** The schemas that a property with this name must satisfy. */
function schemasOf(schema: JsonObject, name: string, walk: JsonWalk): readonly JsonSchema[] {
  const patterns = [...mapAt(schema, 'patternProperties')]
  walk.budget.spend(patterns.length)
  const matching = patterns.filter(([pattern]) => matches(pattern, name)).map(([, one]) => one)
  const own = [mapAt(schema, 'properties').get(name), ...matching].filter(isSchema)
  return own.length > 0 ? own : [schemaOr(schema.get('additionalProperties'))]
}

/** A pattern that runs for too long is stopped by terminating the checker's worker thread. */
function matches(pattern: string, name: string): boolean {
  try {
    return new RegExp(pattern).test(name)
  } catch {
    return false
  }
}

function required({ reader, writer }: Pair): readonly Incompatibility[] {
  const written = new Set(stringsOf(writer.get('required')))
  return stringsOf(reader.get('required')).flatMap((name) => {
    const schema = mapAt(reader, 'properties').get(name)
    if (written.has(name) || (isObject(schema) && schema.has('default'))) return []
    return within(
      `.${name}`,
      incompatible('is required only by the reader schema and has no default'),
    )
  })
}

/** Compares the properties that neither schema lists by name. */
function otherProperties({ reader, writer }: Pair, walk: JsonWalk): readonly Incompatibility[] {
  const [read, written] = [mapAt(reader, 'patternProperties'), mapAt(writer, 'patternProperties')]
  const readRest = schemaOr(reader.get('additionalProperties'))
  const writtenRest = schemaOr(writer.get('additionalProperties'))
  const patterns = [...new Set([...read.keys(), ...written.keys()])].flatMap((pattern) => {
    const found = walk.compare(
      schemaOr(read.get(pattern), readRest),
      schemaOr(written.get(pattern), writtenRest),
    )
    const isReplaced = !read.has(pattern) && read.keys().some((one) => !written.has(one))
    const reason =
      'has a different pattern in the reader schema, which may not match the same names'
    return within(`./${pattern}/`, isReplaced && found.length > 0 ? undetermined(reason) : found)
  })
  if (readRest === false && writtenRest !== false)
    return [
      ...patterns,
      ...incompatible(
        'allows additionalProperties in the writer schema but not in the reader schema',
      ),
    ]
  return [...patterns, ...within('.*', walk.compare(readRest, writtenRest))]
}

function dependencies({ reader, writer }: Pair, walk: JsonWalk): readonly Incompatibility[] {
  const keys = ['dependencies', 'dependentRequired', 'dependentSchemas']
  const entriesOf = (schema: JsonObject): readonly (readonly [string, Json])[] =>
    keys.flatMap((key) => [...mapAt(schema, key)])
  const written = new Map(entriesOf(writer))
  return entriesOf(reader).flatMap(([name, needed]) => {
    if (isSchema(needed)) return walk.compare(needed, schemaOr(written.get(name)))
    const given = new Set(stringsOf(written.get(name)))
    const missing = stringsOf(needed).filter((other) => !given.has(other))
    if (missing.length === 0) return []
    return within(
      `.${name}`,
      incompatible(`depends on ${missing.join(', ')} only in the reader schema`),
    )
  })
}

export function arrays(pair: Pair, walk: JsonWalk): readonly Incompatibility[] {
  const [read, written] = [itemSchemas(pair.reader), itemSchemas(pair.writer)]
  const length = Math.max(read.first.length, written.first.length)
  const first = Array.from({ length }, (_, index) => {
    const reader = schemaOr(read.first[index], read.rest)
    return within(`[${index}]`, walk.compare(reader, schemaOr(written.first[index], written.rest)))
  })
  const isUnique = (schema: JsonObject): boolean => schema.get('uniqueItems') === true
  return [
    ...first.flat(),
    ...within('[]', walk.compare(read.rest, written.rest)),
    ...counts(pair, 'Items'),
    ...(isUnique(pair.reader) && !isUnique(pair.writer) ? stricter(pair, 'uniqueItems') : []),
  ]
}

/** A tuple is `items` with `additionalItems` up to draft 2019-09, and `prefixItems` with `items` since. */
function itemSchemas(schema: JsonObject): { first: readonly Json[]; rest: JsonSchema } {
  const [items, prefix] = [schema.get('items'), schema.get('prefixItems')]
  if (isList(items)) return { first: items, rest: schemaOr(schema.get('additionalItems')) }
  return { first: isList(prefix) ? prefix : [], rest: schemaOr(items) }
}

function mapAt(schema: JsonObject, key: string): JsonObject {
  const value = schema.get(key)
  return isObject(value) ? value : emptyObject
}

function schemaOr(json: Json | undefined, fallback: JsonSchema = true): JsonSchema {
  return isSchema(json) ? json : fallback
}

/**
 * Parses JSON Schema drafts 4 to 2020-12, to the extent that the compatibility check needs. A `$ref` resolves within
 * the same document or to a schema in the references. It is never fetched from its URL.
 */
import { quoted, SchemaError } from '../limits.ts'
import { type SchemaForms, type SchemaSource } from '../format.ts'
import {
  isList,
  isObject,
  itemsOf,
  type Json,
  JsonNumber,
  type JsonObject,
  parseJson,
  printJson,
  formatJson,
} from '../json-value.ts'

/** `true` accepts every value, and `false` accepts none. */
export type JsonSchema = JsonObject | boolean

export interface JsonDocument {
  readonly root: JsonSchema
  /** The resolved target of each schema that has a `$ref`. */
  readonly targets: ReadonlyMap<JsonObject, JsonSchema>
}

/** The valid values of the `type` keyword. */
export const typeNames = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']

const schemaKeywords = [
  ...['additionalProperties', 'additionalItems', 'items', 'not', 'contains', 'propertyNames'],
  ...['if', 'then', 'else', 'unevaluatedProperties', 'unevaluatedItems'],
]
const schemaLists = ['allOf', 'anyOf', 'oneOf', 'prefixItems']
const schemaMaps = ['properties', 'patternProperties', 'definitions', '$defs', 'dependentSchemas']
const numbers = [
  ...['minimum', 'maximum', 'multipleOf', 'minLength', 'maxLength'],
  ...['minItems', 'maxItems', 'minProperties', 'maxProperties'],
]

/** As in Confluent's registry, key order is significant unless `normalize` is set. */
export function jsonForms(text: string): SchemaForms {
  const json = parseJson(text)
  return { plain: printJson(json), normal: printJson(json, true) }
}

/** One schema document, with its subschemas that have an ID, an anchor or a `$ref`. */
interface SchemaDocument {
  readonly name: string
  readonly root: JsonSchema
  readonly named: Map<string, JsonSchema>
  readonly referring: Set<JsonObject>
  readonly seen: Set<JsonObject>
}

/** Throws `SchemaError`. */
export function parseJsonSchema(
  { text, imports }: SchemaSource,
  { isNew }: { readonly isNew: boolean },
): JsonDocument {
  const main = parseDocument('', text, isNew)
  const texts = [main, ...imports.map((each) => parseDocument(each.name, each.text, false))]
  const targets = new Map<JsonObject, JsonSchema>()
  for (const from of texts)
    for (const schema of from.referring) {
      const ref = schema.get('$ref')
      if (typeof ref === 'string') targets.set(schema, targetOf(ref, from, texts))
    }
  return { root: main.root, targets }
}

function parseDocument(name: string, source: string, isStrict: boolean): SchemaDocument {
  const root = schemaAt(parseJson(source), '#')
  const text: SchemaDocument = {
    name,
    root,
    named: new Map(),
    referring: new Set(),
    seen: new Set(),
  }
  const visit = (schema: JsonSchema, path: string): void => {
    if (typeof schema === 'boolean') return
    if (isStrict) checkKeywords(schema, path)
    if (schema.has('$ref')) text.referring.add(schema)
    const [id, anchor] = [schema.get('$id') ?? schema.get('id'), schema.get('$anchor')]
    if (typeof id === 'string') text.named.set(id.replace(/#$/, ''), schema)
    if (typeof anchor === 'string') text.named.set(`#${anchor}`, schema)
    for (const [step, part] of subschemasOf(schema))
      if (isStrict || isSchema(part)) visit(schemaAt(part, `${path}/${step}`), `${path}/${step}`)
  }
  visit(root, '#')
  return text
}

/** The direct subschemas of a schema, each with its relative path. */
function subschemasOf(schema: JsonObject): readonly (readonly [string, Json])[] {
  return [...schema].flatMap(([key, value]): (readonly [string, Json])[] => {
    if (isList(value) && (key === 'items' || schemaLists.includes(key)))
      return value.map((item, index) => [`${key}/${index}`, item])
    if (isObject(value) && (key === 'dependencies' || schemaMaps.includes(key)))
      return [...value].flatMap(([name, item]) =>
        key === 'dependencies' && isList(item) ? [] : [[`${key}/${name}`, item] as const],
      )
    return schemaKeywords.includes(key) ? [[key, value]] : []
  })
}

export function isSchema(json: Json | undefined): json is JsonSchema {
  return typeof json === 'boolean' || isObject(json)
}

function schemaAt(json: Json | undefined, path: string): JsonSchema {
  if (isSchema(json)) return json
  throw new SchemaError(
    `${path} is ${formatJson(json)}, but a schema must be an object, true or false`,
  )
}

function checkKeywords(schema: JsonObject, path: string): void {
  for (const [key, value] of schema) {
    const expected = expectedValueOf(key, value)
    if (expected !== undefined)
      throw new SchemaError(`${path}/${key} is ${formatJson(value)}, but must be ${expected}`)
  }
}

/** Describes the value that a keyword expects, or returns undefined if its value is valid. */
function expectedValueOf(key: string, value: Json): string | undefined {
  if (key === 'type') {
    const isKnown = (name: Json): boolean => typeNames.some((each) => each === name)
    return (isList(value) ? value : [value]).every(isKnown) ? undefined : typeNames.join(', ')
  }
  if (numbers.includes(key)) return value instanceof JsonNumber ? undefined : 'a number'
  if (schemaMaps.includes(key)) return isObject(value) ? undefined : 'an object'
  if (key === 'pattern' || key === '$ref') return typeof value === 'string' ? undefined : 'a string'
  if (key === 'required' || key === 'enum' || schemaLists.includes(key))
    return isList(value) ? undefined : 'an array'
  return undefined
}

function targetOf(ref: string, from: SchemaDocument, texts: readonly SchemaDocument[]): JsonSchema {
  const [address = '', fragment = ''] = ref.split('#')
  const matchesAddress = ({ name, named }: SchemaDocument): boolean =>
    name === address || named.has(address) || (name !== '' && lastPart(name) === lastPart(address))
  const text =
    address === ''
      ? from
      : (texts.find(({ name }) => name === address) ?? texts.find(matchesAddress))
  if (text === undefined) {
    const hint =
      'remote schemas are not fetched: register that schema, and list it in the references'
    throw new SchemaError(`$ref ${quoted(ref)} points to another schema, and ${hint}`)
  }
  const start = text.named.get(address) ?? text.root
  const isPointer = fragment === '' || fragment.startsWith('/')
  const target = isPointer ? resolvePointer(start, fragment) : text.named.get(`#${fragment}`)
  if (!isSchema(target)) throw new SchemaError(`$ref ${quoted(ref)} cannot be resolved`)
  // A pointer can lead below a key that is not a keyword, where the first pass did not look for `$ref`s.
  const visit = (json: Json): void => {
    if (!isObject(json) || text.seen.has(json)) return
    text.seen.add(json)
    if (json.has('$ref')) text.referring.add(json)
    for (const [, part] of subschemasOf(json)) visit(part)
  }
  visit(target)
  return target
}

function lastPart(address: string): string {
  return address.slice(address.lastIndexOf('/') + 1)
}

/** Resolves a JSON Pointer (RFC 6901). */
function resolvePointer(start: Json, pointer: string): Json | undefined {
  let at: Json | undefined = start
  for (const part of pointer.split('/').slice(1)) {
    const key = unescaped(part).replaceAll('~1', '/').replaceAll('~0', '~')
    at = isObject(at) ? at.get(key) : itemsOf(at)[Number(key)]
  }
  return at
}

function unescaped(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

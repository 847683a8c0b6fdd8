/**
 * Parses JSON Schema drafts 4 to 2020-12, to the extent that the compatibility check needs. A `$ref` resolves within
 * the same document or to a schema in the references. It is never fetched from its URL.
 */
import { SchemaError } from '../../../../base/step-budget.ts'
import { type SchemaForms, type SchemaSource } from '../format.ts'
import {
  isList,
  isObject,
  type Json,
  JsonNumber,
  type JsonObject,
  parseJson,
  printJson,
  formatJson,
} from '../../../../base/json-value.ts'
import { type References, resolveReferences } from './references.ts'

/** `true` accepts every value, and `false` accepts none. */
export type JsonSchema = JsonObject | boolean

export interface JsonDocument extends References {
  readonly root: JsonSchema
}

/** The valid values of the `type` keyword. */
export const typeNames = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']

export const schemaKeywords = [
  ...['additionalProperties', 'additionalItems', 'items', 'not', 'contains', 'propertyNames'],
  ...['if', 'then', 'else', 'unevaluatedProperties', 'unevaluatedItems'],
]
export const schemaLists = ['allOf', 'anyOf', 'oneOf', 'prefixItems']
export const schemaMaps = [
  'properties',
  'patternProperties',
  'definitions',
  '$defs',
  'dependentSchemas',
]
export const numberKeywords = [
  ...['minimum', 'maximum', 'multipleOf', 'minLength', 'maxLength'],
  ...['minItems', 'maxItems', 'minProperties', 'maxProperties'],
]

/** As in Confluent's registry, key order is significant unless `normalize` is set. */
export function jsonForms(text: string): SchemaForms {
  const json = parseJson(text)
  return { plain: printJson(json), normal: printJson(json, true) }
}

/** Throws `SchemaError`. */
export function parseJsonSchema(
  { text, imports }: SchemaSource,
  { isNew }: { readonly isNew: boolean },
): JsonDocument {
  const root = schemaAt(parseJson(text), '#')
  if (isNew) checkSubschemas(root, '#')
  const others = imports.map(({ name, text: one }) => ({
    name,
    root: schemaAt(parseJson(one), '#'),
  }))
  return {
    root,
    ...resolveReferences(root, others, (schema) => subschemasOf(schema).map(([, one]) => one)),
  }
}

function checkSubschemas(schema: JsonSchema, path: string): void {
  if (typeof schema === 'boolean') return
  checkKeywords(schema, path)
  for (const [step, part] of subschemasOf(schema))
    checkSubschemas(schemaAt(part, `${path}/${step}`), `${path}/${step}`)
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
  if (numberKeywords.includes(key)) return value instanceof JsonNumber ? undefined : 'a number'
  if (schemaMaps.includes(key)) return isObject(value) ? undefined : 'an object'
  if (key === 'pattern' || key === '$ref') return typeof value === 'string' ? undefined : 'a string'
  if (key === 'required' || key === 'enum' || schemaLists.includes(key))
    return isList(value) ? undefined : 'an array'
  return undefined
}

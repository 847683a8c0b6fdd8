/**
 * Computes the canonical form that decides whether two texts are the same Avro schema. Libraries print schemas
 * differently, so key order, the qualification of names, and `{"type":"int"}` versus `"int"` are ignored. Unlike in
 * Avro's Parsing Canonical Form, docs, defaults and other attributes are kept: a new default is a new version.
 */
import { type SchemaForms } from '../format.ts'
import {
  isList,
  isObject,
  itemsOf,
  type Json,
  type JsonObject,
  printJson,
  stringsOf,
} from '../../../../base/json-value.ts'
import { parseAvroJson } from './parse.ts'
import { fullName, namespaceOf, primitives } from './types.ts'

const namedTypes: readonly Json[] = ['record', 'error', 'enum', 'fixed']

/** For Avro, the plain and normalized forms are the same. */
export function avroForms(text: string): SchemaForms {
  const form = printJson(canonicalize(parseAvroJson(text), '', new Set()), true)
  return { plain: form, normal: form }
}

function canonicalize(json: Json, namespace: string, defined: Set<string>): Json {
  if (isList(json)) return json.map((branch) => canonicalize(branch, namespace, defined))
  if (typeof json === 'string') {
    const full = fullName(json, namespace)
    const isBare = defined.has(json) && !defined.has(full)
    return isBare || primitives.some((each) => each === json) ? json : full
  }
  if (!isObject(json)) return json
  const type = json.get('type') ?? null
  if (json.size === 1) return canonicalize(type, namespace, defined)
  if (namedTypes.includes(type)) return canonicalizeNamed(json, namespace, defined)
  const key = type === 'array' ? 'items' : type === 'map' ? 'values' : 'type'
  return new Map(json).set(key, canonicalize(json.get(key) ?? null, namespace, defined))
}

function canonicalizeNamed(json: JsonObject, outer: string, defined: Set<string>): Json {
  const [given, own] = [json.get('name'), json.get('namespace')]
  if (typeof given !== 'string') return json
  const name = fullName(given, typeof own === 'string' ? own : outer)
  const namespace = namespaceOf(name)
  defined.add(name)
  const form = withAliases(json, namespace).set('name', name)
  form.delete('namespace')
  if (!json.has('fields')) return form
  const fields = itemsOf(json.get('fields')).map((field) => {
    if (!isObject(field)) return field
    const type = canonicalize(field.get('type') ?? null, namespace, defined)
    const plain = withAliases(field, '').set('type', type)
    if (plain.get('order') === 'ascending') plain.delete('order')
    return plain
  })
  return form.set('fields', fields)
}

function withAliases(json: JsonObject, namespace: string): Map<string, Json> {
  const form = new Map(json)
  const aliases = stringsOf(json.get('aliases')).map((alias) => fullName(alias, namespace))
  if (aliases.length > 0) form.set('aliases', aliases.sort())
  else form.delete('aliases')
  return form
}

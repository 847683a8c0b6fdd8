/**
 * Builders for the JSON Schemas of the HTTP API, and a validator for them. Each schema is valid in OpenAPI, and also
 * determines a TypeScript type. `protocol/core/api/shape.ts` does the same for RPC messages, which have neither null nor
 * descriptions.
 */
import { nearestWord } from '../../../base/nearest.ts'

interface SchemaForm {
  readonly type?: 'string' | 'integer' | 'number' | 'boolean' | 'null' | 'array' | 'object'
  readonly description?: string
  readonly enum?: readonly string[]
  readonly minimum?: number
  readonly maximum?: number
  readonly items?: Schema
  readonly properties?: Properties
  readonly required?: readonly string[]
  readonly additionalProperties?: Schema
  readonly anyOf?: readonly Schema[]
}

/** `values` is a phantom field that carries `T` for the compiler and never exists at run time. */
export type Schema<T = unknown> = SchemaForm & { readonly values?: T }

/** The type of a schema's values. */
export type Json<S> = S extends { readonly values?: infer T } ? T : never

type Properties = Readonly<Record<string, Schema>>

type Flat<T> = { readonly [N in keyof T]: T[N] }

type ObjectValue<R extends Properties, O extends Properties> = Flat<
  { readonly [N in keyof R]: Json<R[N]> } & { readonly [N in keyof O]?: Json<O[N]> }
>

export const text: Schema<string> = { type: 'string' }
export const flag: Schema<boolean> = { type: 'boolean' }
export const integer: Schema<number> = { type: 'integer' }
export const real: Schema<number> = { type: 'number' }
export const anything: Schema = {}

export function between(minimum: number, maximum: number): Schema<number> {
  return { type: 'integer', minimum, maximum }
}

export function enumOf<const W extends string>(values: readonly W[]): Schema<W> {
  return { type: 'string', enum: values }
}

export function list<T>(items: Schema<T>): Schema<readonly T[]> {
  return { type: 'array', items }
}

export function dictionary<T>(of: Schema<T>): Schema<Readonly<Record<string, T>>> {
  return { type: 'object', additionalProperties: of }
}

export function either<A, B>(left: Schema<A>, right: Schema<B>): Schema<A | B> {
  return { anyOf: [...(left.anyOf ?? [left]), ...(right.anyOf ?? [right])] }
}

export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  return either<T, null>(schema, { type: 'null' })
}

/** An object with required and optional fields. */
export function object<const R extends Properties>(
  required: R,
): Schema<Flat<{ readonly [N in keyof R]: Json<R[N]> }>>
export function object<const R extends Properties, const O extends Properties>(
  required: R,
  optional: O,
): Schema<ObjectValue<R, O>>
export function object(required: Properties, optional: Properties = {}): Schema {
  return {
    type: 'object',
    properties: { ...required, ...optional },
    required: Object.keys(required),
  }
}

/** Adds a description, which appears in the OpenAPI document. */
export function described<T>(description: string, schema: Schema<T>): Schema<T> {
  return { ...schema, description }
}

/**
 * Returns a message for the first violation of the schema, or undefined if the value is valid. `path` names the value
 * in the message.
 */
export function validate(schema: Schema, value: unknown, path: string): string | undefined {
  const problem = problemOf(schema, value)
  return problem === undefined ? undefined : `${path}${problem}`
}

/** The message without the start of its path, which is built only for a value that is invalid. */
function problemOf(schema: Schema, value: unknown): string | undefined {
  const form = formOf(schema, value)
  if (form === undefined)
    return ` is not ${(schema.anyOf ?? [schema]).map(describeExpected).join(' or ')}`
  if (form.type === 'object' && isObject(value)) return problemOfFields(form, value)
  const { items } = form
  if (items === undefined || !Array.isArray(value)) return undefined
  for (let index = 0; index < value.length; index++) {
    const problem = problemOf(items, value[index])
    if (problem !== undefined) return `[${index}]${problem}`
  }
  return undefined
}

function formOf(schema: Schema, value: unknown): Schema | undefined {
  if (schema.anyOf === undefined) return hasType(schema, value) ? schema : undefined
  return schema.anyOf.find((form) => hasType(form, value))
}

function problemOfFields(
  { properties = {}, required = [], additionalProperties }: Schema,
  value: Readonly<Record<string, unknown>>,
): string | undefined {
  for (const name of Object.keys(value)) {
    const fieldSchema = Object.hasOwn(properties, name) ? properties[name] : additionalProperties
    if (fieldSchema === undefined) return unknownFieldProblem(name, Object.keys(properties))
    const problem = problemOf(fieldSchema, value[name])
    if (problem !== undefined) return `.${name.slice(0, 100)}${problem}`
  }
  const missing = required.find((name) => !Object.hasOwn(value, name))
  return missing === undefined ? undefined : ` is missing ${missing}`
}

function unknownFieldProblem(name: string, names: readonly string[]): string {
  const near = nearestWord(name, names)
  const hint =
    near === undefined
      ? `valid fields: ${names.length > 0 ? names.join(', ') : 'none'}`
      : `use ${near}`
  return ` has no field ${JSON.stringify(name.slice(0, 100))}: ${hint}`
}

function hasType({ type, enum: values, minimum, maximum }: Schema, value: unknown): boolean {
  switch (type) {
    case undefined:
      return true
    case 'string':
      return typeof value === 'string' && (values?.includes(value) ?? true)
    case 'integer':
      return (
        typeof value === 'number' &&
        Number.isSafeInteger(value) &&
        value >= (minimum ?? -Infinity) &&
        value <= (maximum ?? Infinity)
      )
    case 'null':
      return value === null
    case 'array':
      return Array.isArray(value)
    case 'object':
      return isObject(value)
    default:
      return typeof value === type
  }
}

function describeExpected({ type, enum: values, minimum, maximum, required = [] }: Schema): string {
  if (values !== undefined) return `one of ${values.join(', ')}`
  if (type === 'integer')
    return minimum === undefined ? 'an integer' : `an integer from ${minimum} to ${maximum ?? ''}`
  if (type === 'object')
    return required.length > 0 ? `an object with ${required.join(', ')}` : 'an object'
  const names = {
    string: 'a string',
    number: 'a number',
    boolean: 'true or false',
    null: 'null',
    array: 'an array',
  }
  return names[type ?? 'null']
}

/** Converts URL query parameters to an object, and parses those that the schema declares as integers or booleans. */
export function queryObject(
  { properties = {} }: Schema,
  parameters: Iterable<readonly [string, string]>,
): Readonly<Record<string, unknown>> {
  const typed = ([name, raw]: readonly [string, string]): readonly [string, unknown] => {
    const type = properties[name]?.type
    if (type === 'integer' && /^-?\d+$/.test(raw)) return [name, Number(raw)]
    if (type === 'boolean' && ['true', 'false', ''].includes(raw)) return [name, raw !== 'false']
    return [name, raw]
  }
  return Object.fromEntries(Array.from(parameters, typed))
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

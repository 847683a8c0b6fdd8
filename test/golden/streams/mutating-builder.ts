/**
 * A `StreamsBuilder` whose user functions and serdes corrupt their arguments after using them: values, keys, headers,
 * bytes and store rows. Running the cases with it shows that the library never shares an object that it still needs.
 * Strings and numbers are immutable, so each key and value is wrapped in a box.
 */
import { type Serde } from '../../../src/base/serde.ts'
import { markExact } from '../../../src/features/streams/core/topology/builder/store-serdes.ts'
import { StreamsBuilder } from '../../../src/features/streams/core/topology/builder/streams-builder.ts'

interface Box {
  is: unknown
  /** A nested copy of the item, which detects shallow copies. */
  inside: { is: unknown }[]
}

type AnyFunction = (...args: readonly unknown[]) => unknown
type Fields = Record<string, unknown>

/** Returns a builder that boxes and unboxes items, so that a case's functions need no changes. */
export function mutatingBuilder(): StreamsBuilder {
  return mutating(new StreamsBuilder()) as StreamsBuilder
}

/** Returns the item in a box, or the string `spoilt` if the box was corrupted. */
export function unboxed(value: unknown): unknown {
  if (!isObject(value) || ArrayBuffer.isView(value)) return value
  if (Array.isArray(value)) return value.map(unboxed)
  if ('deserialize' in value) return value
  if (!('inside' in value)) return mapped(value, unboxed)
  const { is, inside } = value as unknown as Box
  return inside.length === 1 && inside[0]?.is === is ? is : 'spoilt'
}

const plainFields = ['timestampMs', 'headers', 'startMs', 'endMs']

function boxed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(boxed)
  if (typeof value === 'string' || typeof value === 'number') {
    return { is: value, inside: [{ is: value }] } satisfies Box
  }
  if (!isObject(value) || 'deserialize' in value) return value
  const { name } = value
  if (typeof name === 'string')
    return mapped(value, (item) => (item === name ? name : argument(item, '')))
  return Object.fromEntries(
    Object.entries(value).map(([field, item]) => [
      field,
      plainFields.includes(field) ? item : boxed(item),
    ]),
  )
}

function corrupt(value: unknown): void {
  if (!isObject(value)) return
  if (ArrayBuffer.isView(value)) {
    new Uint8Array(value.buffer, value.byteOffset, value.byteLength).fill(0)
    return
  }
  for (const [name, item] of Object.entries(value)) {
    corrupt(item)
    value[name] = 'spoilt'
  }
  if (Array.isArray(value)) value.length = 0
}

const targets = new WeakMap<object, object>()

/** Wraps a DSL object, so that every function and serde that is passed to it corrupts its arguments. */
function mutating(target: object): object {
  const proxy = new Proxy(target, {
    get: (_, name) => {
      const found: unknown = Reflect.get(target, name, target)
      if (typeof found !== 'function' || name === 'build') {
        return typeof found === 'function' ? (found.bind(target) as unknown) : found
      }
      const isProcessing = name === 'process' || name === 'addProcessor'
      return (...args: readonly unknown[]): unknown => {
        const given = args.map((arg) =>
          isProcessing && typeof arg === 'function'
            ? processor(arg as AnyFunction)
            : argument(arg, ''),
        )
        const result: unknown = Reflect.apply(found, target, given)
        if (!isObject(result) || name === 'store') return result
        return name === 'split'
          ? mapped(result, (one) => mutating(one as object))
          : mutating(result)
      }
    },
  })
  targets.set(proxy, target)
  return proxy
}

function argument(value: unknown, name: string): unknown {
  if (typeof value === 'function') {
    const run = corrupting(value as AnyFunction)
    return name === 'timestamp' ? (...args: readonly unknown[]) => unboxed(run(...args)) : run
  }
  if (!isObject(value) || Array.isArray(value)) return value
  const target = targets.get(value)
  if (target !== undefined) return target
  if ('deserialize' in value) return markExact(boxing(value as unknown as Serde<unknown>)) // it boxes a count too
  return 'open' in value
    ? value
    : Object.fromEntries(
        Object.entries(value).map(([field, item]) => [field, argument(item, field)]),
      )
}

function corrupting(fn: AnyFunction): AnyFunction {
  return (...args) => {
    const result = boxed(fn(...args.map(unboxed)))
    args.forEach(corrupt)
    return result
  }
}

function boxing(serde: Serde<unknown>): Serde<unknown> {
  return {
    serialize: (value) => {
      const bytes = serde.serialize(unboxed(value))
      corrupt(value)
      return bytes
    },
    deserialize: (bytes) => {
      const value = boxed(serde.deserialize(bytes?.slice()))
      corrupt(bytes)
      return value
    },
  }
}

interface AnyStore {
  get(key: unknown): unknown
  put(key: unknown, value: unknown): void
  delete(key: unknown): void
  all(): Iterable<unknown>
}

function processor(factory: AnyFunction): AnyFunction {
  /** Calls the library with boxed arguments, then corrupts both the arguments and the result. */
  const call = (fn: AnyFunction, ...args: readonly unknown[]): unknown => {
    const given = args.map(boxed)
    const result = fn(...given)
    given.forEach(corrupt)
    const seen = unboxed(result)
    corrupt(result)
    return seen
  }
  return (context) => {
    const { forward, store } = context as Record<'forward' | 'store', AnyFunction>
    const run = factory({
      ...(context as object),
      forward: (record: unknown, child?: string) => call((own) => forward(own, child), record),
      store: (handle: unknown) => {
        const rows = store(handle) as AnyStore
        return {
          get: (key: unknown) => call((own) => rows.get(own), key),
          put: (key: unknown, value: unknown) =>
            call(
              (...own) => {
                rows.put(own[0], own[1])
              },
              key,
              value,
            ),
          delete: (key: unknown) =>
            call((own) => {
              rows.delete(own)
            }, key),
          all: function* () {
            for (const entry of rows.all()) yield call(() => entry)
          },
        }
      },
    }) as AnyFunction
    return corrupting(run)
  }
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}

function mapped(value: object, change: (item: unknown) => unknown): Fields {
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, change(item)]))
}

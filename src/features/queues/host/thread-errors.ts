/**
 * Passes an error from a handler's thread to the main thread. A structured clone would drop its class and its fields, on
 * which the retry policy and `retry.when` depend.
 */
import { isError } from '../../../base/builtin-types.ts'
import { causeChainOf } from '../../../client/handler/error-classification.ts'
import { type ErrorConstructorLike } from '../ports.ts'

interface PackedError {
  /** Of its class and that one's ancestors. */
  readonly classNames: readonly string[]
  readonly hidden: Readonly<Record<'name' | 'message' | 'stack', unknown>>
  readonly fields: Readonly<Record<string, unknown>>
}

/** An error followed by its causes. `last` is a thrown value or a last cause that is no error. */
export interface PackedThrow {
  readonly chain: readonly PackedError[]
  readonly last: unknown
}

const builtinClasses = [
  TypeError,
  RangeError,
  SyntaxError,
  ReferenceError,
  URIError,
  AggregateError,
]

/** The result can be cloned. Fields that cannot, such as a socket, are left out. */
export function packThrow(thrown: unknown): PackedThrow {
  const chain = causeChainOf(thrown)
  const last = chain.length === 0 ? thrown : chain.at(-1)?.cause
  if (isError(last)) return { chain: chain.map(packError), last: undefined }
  return { chain: chain.map(packError), last: isCloneable(last) ? last : typeof last }
}

/** An error gets the nearest of its classes that is among `classes`. Its constructor does not run. */
export function unpackThrow(
  { chain, last }: PackedThrow,
  classes: readonly ErrorConstructorLike[],
): unknown {
  const known = [...classes, ...builtinClasses]
  return chain.reduceRight((cause, { classNames, hidden, fields }) => {
    const error = new Error('', cause === undefined ? {} : { cause })
    const [match] = classNames.flatMap((name) => known.filter((one) => one.name === name))
    if (match !== undefined) Object.setPrototypeOf(error, match.prototype)
    for (const [name, value] of Object.entries({ ...fields, ...hidden })) {
      const enumerable = !(name in hidden)
      Object.defineProperty(error, name, { value, enumerable, writable: true, configurable: true })
    }
    return error
  }, last)
}

function packError(error: Error): PackedError {
  const classNames: string[] = []
  for (let one = Reflect.getPrototypeOf(error); one !== null; one = Reflect.getPrototypeOf(one))
    classNames.push(String((one.constructor as Partial<ErrorConstructorLike> | undefined)?.name))
  const read = (name: string): unknown => {
    try {
      const value: unknown = Reflect.get(error, name)
      return isCloneable(value) ? value : undefined
    } catch {
      return undefined // a getter of the application threw
    }
  }
  // A `code` may be a getter of the class, and `errors` of an `AggregateError` is not enumerable.
  const fields = [...Object.keys(error), 'code', 'errors']
    .map((name) => [name, name === 'cause' ? undefined : read(name)] as const)
    .filter(([, value]) => value !== undefined)
  const hidden = { name: read('name'), message: read('message'), stack: read('stack') }
  return {
    // A bundler may have renamed the class.
    classNames: [...classNames.slice(0, 1), String(hidden.name), ...classNames.slice(1)],
    hidden,
    fields: Object.fromEntries(fields),
  }
}

function isCloneable(value: unknown): boolean {
  try {
    structuredClone(value)
    return true
  } catch {
    return false
  }
}

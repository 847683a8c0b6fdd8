/**
 * Type checks for values that come from an application. `instanceof` is false for an object of another realm, and in
 * Jest that includes everything that Node.js itself creates, such as the result of `structuredClone`.
 */

/** The built-in type of an object, such as `Date` or `Map`. It is `Object` for an instance of an ordinary class. */
export function builtinNameOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

function isBuiltin(value: unknown, name: string): boolean {
  return typeof value === 'object' && value !== null && builtinNameOf(value) === name
}

/** True for a `Uint8Array`, including a `Buffer`. */
export function isBytes(value: unknown): value is Uint8Array {
  return (
    value instanceof Uint8Array || (ArrayBuffer.isView(value) && isBuiltin(value, 'Uint8Array'))
  )
}

export function isDate(value: unknown): value is Date {
  return value instanceof Date || isBuiltin(value, 'Date')
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || isBuiltin(value, 'Error') || isBuiltin(value, 'DOMException')
}

export function isMap(value: unknown): value is ReadonlyMap<unknown, unknown> {
  return isBuiltin(value, 'Map')
}

export function isPromise(
  value: unknown,
): value is { readonly catch: (handle: () => void) => unknown } {
  // Streams tests every result of a user's function, and the name is slow to get.
  return (
    typeof value === 'object' && value !== null && 'then' in value && isBuiltin(value, 'Promise')
  )
}

export function isRegExp(value: unknown): value is RegExp {
  return isBuiltin(value, 'RegExp')
}

export function isSet(value: unknown): value is ReadonlySet<unknown> {
  return isBuiltin(value, 'Set')
}

/** True for an object literal, or an object without a prototype. */
export function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return (
    prototype === Object.prototype ||
    prototype === null ||
    Object.getPrototypeOf(prototype) === null
  )
}

/**
 * `T` while it is being built. On a hot path, assigning an optional field is much cheaper than spreading it into the
 * literal, which makes V8 define every later field through a generic call.
 */
export type Writable<T> = { -readonly [K in keyof T]: T[K] }

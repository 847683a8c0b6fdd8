/**
 * Formats records for `console.log`, debuggers and error messages. Valid UTF-8 is shown as text, and a field that
 * cannot be decoded shows its error instead of throwing.
 */
import { isBytes } from '../base/builtin-types.ts'
import { MalformedBytesError, textOf } from '../base/bytes.ts'

/** Node.js calls the method with this name to print an object. Other runtimes ignore it. */
export const inspectSymbol = Symbol.for('nodejs.util.inspect.custom')

/** The type of `util.inspect`, which Node.js passes to that method. */
export type Inspect = (value: unknown, options: unknown) => string

const textLengthMax = 200

/** Returns the bytes as a quoted string, truncated if long, or undefined if they are not valid UTF-8. */
export function formatText(bytes: Uint8Array): string | undefined {
  try {
    const text = textOf(bytes)
    return text.length <= textLengthMax
      ? JSON.stringify(text)
      : `${JSON.stringify(text.slice(0, textLengthMax))}… (${bytes.length} bytes)`
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}

/** Formats fields as Node.js prints an instance of the class `name`. Each field has its own getter, which may throw. */
export function formatObject(
  name: string,
  fields: Readonly<Record<string, () => unknown>>,
  options: { readonly options: unknown; readonly inspect: Inspect },
): string {
  const formatted = Object.entries(fields).map(([key, read]) => [key, readable(read)])
  return `${name} ${options.inspect(Object.fromEntries(formatted), options.options)}`
}

function readable(read: () => unknown): unknown {
  try {
    const value = read()
    const text = isBytes(value) ? formatText(value) : undefined
    return text === undefined ? value : unquoted(`bytes ${text}`)
  } catch (cause) {
    return unquoted(`<${cause instanceof Error ? cause.message : String(cause)}>`)
  }
}

/** Wraps a string so that it is printed without quotes. */
function unquoted(text: string): unknown {
  return { [inspectSymbol]: () => text }
}

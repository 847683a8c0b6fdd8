/** Parses the integers in command-line arguments and HTTP parameters. */
import { CommandError } from './failure.ts'

/** Parses an integer from `min` to `max`. `what` names the option or parameter in the error. */
export function parseInteger(
  text: string,
  options: { readonly what: string; readonly min?: number; readonly max?: number },
): number {
  const value = /^-?\d+$/.test(text) ? Number(text) : NaN
  const { min = 0, max = Number.MAX_SAFE_INTEGER } = options
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`
  throw new CommandError('USAGE', `${options.what} takes an integer ${range}, not '${text}'.`)
}

/**
 * Validates the arguments of `admin.groups.resetOffsets`, which untyped callers may pass in any shape. An argument is
 * rejected if it could make the reset skip records or affect more partitions than intended. A harmless one only logs a
 * warning.
 */
import { nearestWord } from '../../../core/config/nearest.ts'
import { SluiceError } from '../errors.ts'
import { checkIsObject, unknownOptionMessage } from '../option-checks.ts'
import { type IgnoredArguments } from '../ignored-arguments.ts'

/** The options that narrow the scope of a reset. */
const scopeOptions = ['topic', 'partitions', 'dryRun']
const known = [...scopeOptions, 'signal', 'timeoutMs']
const hints = { topics: 'did you mean topic?' }
/** The fields that specify a reset target. If a target has several, the first in this list applies. */
const targetFields = ['timestampMs', 'offset', 'shift']

/** Throws `INVALID_ARGUMENT` for arguments that a reset would misinterpret. */
export function checkReset(
  to: unknown,
  options: { readonly topic?: unknown; readonly partitions?: unknown },
  ignored: IgnoredArguments,
): void {
  checkIsObject(options, "{ topic: 'orders' }")
  const misspelled = namesIn(options).find((name) => !known.includes(name) && mayNarrowScope(name))
  if (misspelled !== undefined)
    reject(unknownOptionMessage('resetOffsets', misspelled, known, hints))
  if (options.partitions !== undefined && options.topic === undefined)
    reject('the option partitions needs topic')
  if (!(typeof to === 'string' ? isNamedTarget(to, ignored) : isObjectTarget(to, ignored)))
    reject(
      "the reset target must be 'earliest', 'latest', { offset }, { timestampMs } or { shift }, with an integer",
    )
  ignored.warnUnknown('resetOffsets', options, known)
}

function reject(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function namesIn(fields: object): readonly string[] {
  return Object.keys(fields).filter((name) => Reflect.get(fields, name) !== undefined)
}

/** Whether an unknown option was probably meant to narrow the reset or to make it a dry run. */
function mayNarrowScope(name: string): boolean {
  const words = /topic|partition|dry|valid|execut|preview|simul|only|except|exclu/i
  return words.test(name) || nearestWord(name, scopeOptions) !== undefined
}

/** A reset treats any unknown string as the log end, so only strings that mean the end are accepted. */
function isNamedTarget(to: string, ignored: IgnoredArguments): boolean {
  if (['earliest', 'beginning', 'latest', 'end'].includes(to)) return true
  if (!/^(latest|end|last|newest|largest|now|tail)$/i.test(to)) return false
  ignored.warn(`resetOffsets treats '${to}' as 'latest': use 'latest' instead`)
  return true
}

function isObjectTarget(to: unknown, ignored: IgnoredArguments): boolean {
  if (typeof to !== 'object' || to === null) return false
  const name = targetFields.find((each) => each in to)
  if (name === undefined) return false
  const others = namesIn(to).filter((each) => each !== name)
  if (others.some((each) => targetFields.includes(each) || mayNarrowScope(each))) return false
  const given: unknown = Reflect.get(to, name)
  // kafkajs passes offsets as strings. A string is not accepted for `shift`, where it would be concatenated instead of
  // added.
  const isDigits = name !== 'shift' && typeof given === 'string' && /^\d+$/.test(given)
  const count = isDigits ? Number(given) : given
  if (typeof count !== 'number') return false
  if (!(name === 'timestampMs' ? count >= 0 : Math.floor(count) === count)) return false
  if (count < 0 && name === 'offset')
    ignored.warn("resetOffsets treats a negative offset as 'earliest': use 'latest' for the end")
  ignored.warnUnknown('the target of resetOffsets', to, targetFields)
  return true
}

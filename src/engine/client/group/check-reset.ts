/**
 * Checks the arguments of `admin.groups.resetOffsets`, which plain JavaScript may give in any shape. An argument is
 * refused if the reset would skip records or move more than was meant; one that does no harm gets a warning.
 */
import { nearestWord } from '../../../core/config/nearest.ts'
import { SluiceError } from '../errors.ts'
import { checkIsObject, unknownName } from '../option-names.ts'
import { type PassedOver } from '../passed-over.ts'

/** The options that make a reset move less. */
const limits = ['topic', 'partitions', 'dryRun']
const known = [...limits, 'signal', 'timeoutMs']
const hints = { topics: 'did you mean topic?' }
/** The fields that name where a group goes on. If a target has several, a reset takes the first in this list. */
const places = ['timestampMs', 'offset', 'shift']

/** Throws `INVALID_ARGUMENT` for what a reset would misread. */
export function checkReset(
  to: unknown,
  options: { readonly topic?: unknown; readonly partitions?: unknown },
  passedOver: PassedOver,
): void {
  checkIsObject(options, "{ topic: 'orders' }")
  const limit = namesIn(options).find((name) => !known.includes(name) && mayLimit(name))
  if (limit !== undefined) refuse(unknownName('resetOffsets', limit, known, hints))
  if (options.partitions !== undefined && options.topic === undefined)
    refuse('the option partitions needs topic')
  if (!(typeof to === 'string' ? isWord(to, passedOver) : isPlace(to, passedOver)))
    refuse(
      "the reset target must be 'earliest', 'latest', { offset }, { timestampMs } or { shift }, with an integer",
    )
  passedOver.tellUnknown('resetOffsets', options, known)
}

function refuse(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function namesIn(fields: object): readonly string[] {
  return Object.keys(fields).filter((name) => Reflect.get(fields, name) !== undefined)
}

/** Whether the writer of this name may have meant to move fewer offsets, or none. */
function mayLimit(name: string): boolean {
  const words = /topic|partition|dry|valid|execut|preview|simul|only|except|exclu/i
  return words.test(name) || nearestWord(name, limits) !== undefined
}

/** A reset takes every word that it does not know for the end of the log, so only words that mean the end may pass. */
function isWord(to: string, passedOver: PassedOver): boolean {
  if (['earliest', 'beginning', 'latest', 'end'].includes(to)) return true
  if (!/^(latest|end|last|newest|largest|now|tail)$/i.test(to)) return false
  passedOver.tell(`resetOffsets treats '${to}' as 'latest': use 'latest' instead`)
  return true
}

function isPlace(to: unknown, passedOver: PassedOver): boolean {
  if (typeof to !== 'object' || to === null) return false
  const name = places.find((each) => each in to)
  if (name === undefined) return false
  const others = namesIn(to).filter((each) => each !== name)
  if (others.some((each) => places.includes(each) || mayLimit(each))) return false
  const given: unknown = Reflect.get(to, name)
  // Offsets of kafkajs are texts. A shift as a text would be appended to the offset, and not added.
  const isDigits = name !== 'shift' && typeof given === 'string' && /^\d+$/.test(given)
  const count = isDigits ? Number(given) : given
  if (typeof count !== 'number') return false
  if (!(name === 'timestampMs' ? count >= 0 : Math.floor(count) === count)) return false
  if (count < 0 && name === 'offset')
    passedOver.tell("resetOffsets treats a negative offset as 'earliest': use 'latest' for the end")
  passedOver.tellUnknown('the target of resetOffsets', to, places)
  return true
}

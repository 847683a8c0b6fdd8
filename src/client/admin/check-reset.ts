/** Validates the arguments of `admin.groups.resetOffsets`, which untyped callers may pass in any shape. */
import { SluiceError } from '../errors.ts'
import { checkIsObject, rejectUnknown } from '../option-checks.ts'

const known = ['topic', 'partitions', 'dryRun', 'signal', 'timeoutMs']
const hints = { topics: 'did you mean topic?' }
const namedTargets = ['earliest', 'beginning', 'latest', 'end']
const targetFields = ['timestampMs', 'offset', 'shift']

/** Throws `INVALID_ARGUMENT` for arguments that a reset would misinterpret. */
export function checkReset(
  to: unknown,
  options: { readonly topic?: unknown; readonly partitions?: unknown },
): void {
  checkIsObject(options, "{ topic: 'orders' }")
  rejectUnknown('resetOffsets', options, known, hints)
  if (options.partitions !== undefined && options.topic === undefined)
    reject('the option partitions needs topic')
  if (!(typeof to === 'string' ? namedTargets.includes(to) : isObjectTarget(to)))
    reject(
      "the reset target must be 'earliest', 'latest', { offset }, { timestampMs } or { shift }, with an integer. Only a shift may be negative",
    )
}

function reject(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function isObjectTarget(to: unknown): boolean {
  if (typeof to !== 'object' || to === null) return false
  const name = targetFields.find((each) => each in to)
  if (name === undefined) return false
  if (Object.entries(to).some(([each, value]) => each !== name && value !== undefined)) return false
  const given: unknown = Reflect.get(to, name)
  // kafkajs passes offsets as strings. A string is not accepted for `shift`, where it would be concatenated instead of
  // added.
  const isDigits = name !== 'shift' && typeof given === 'string' && /^\d+$/.test(given)
  const count = isDigits ? Number(given) : given
  if (typeof count !== 'number' || (name !== 'shift' && count < 0)) return false
  return name === 'timestampMs' ? count >= 0 : Math.floor(count) === count
}

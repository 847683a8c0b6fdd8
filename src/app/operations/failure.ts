/**
 * Converts errors into a one-sentence message, a stable code and an exit status. Every error that reaches the top of
 * the CLI passes through `describeFailure`, and the HTTP API uses it too.
 */

/** The exit statuses of all commands. Scripts rely on them. */
export const exitStatus = {
  done: 0,
  failed: 1,
  usage: 2,
  timedOut: 3,
  drift: 4,
  interrupted: 130,
} as const

/** An error raised by a command itself, as opposed to the SDK or the cluster. */
export class CommandError extends Error {
  override readonly name = 'CommandError'
  readonly code: string
  readonly status: number

  constructor(code: 'USAGE' | 'TIMED_OUT' | 'INTERRUPTED' | 'FAILED', message: string) {
    super(message)
    this.code = code
    this.status = statusOf(code)
  }
}

/** What a command prints and exits with after an error. */
export interface CommandFailure {
  readonly code: string
  readonly message: string
  readonly isRetriable: boolean
  readonly status: number
}

/** Classifies a thrown value by its `code`, never by its message. */
export function describeFailure(cause: unknown): CommandFailure {
  if (!(cause instanceof Error))
    return { code: 'FAILED', message: String(cause), isRetriable: false, status: exitStatus.failed }
  const code = 'code' in cause && typeof cause.code === 'string' ? cause.code : 'FAILED'
  return {
    code,
    message: sentence(cause),
    isRetriable: 'isRetriable' in cause && cause.isRetriable === true,
    status: cause instanceof CommandError ? cause.status : statusOf(code, cause.name),
  }
}

/**
 * An invalid node configuration (`StartFailure`) is a usage error. An invalid topic configuration is a rejection by the
 * cluster, and so a failure.
 */
function statusOf(code: string, name = ''): number {
  switch (code) {
    case 'USAGE':
    case 'INVALID_ARGUMENT':
      return exitStatus.usage
    case 'INVALID_CONFIG':
      return name === 'StartFailure' ? exitStatus.usage : exitStatus.failed
    case 'TIMED_OUT':
    case 'REQUEST_TIMED_OUT':
    // Brokers retry finding the controller until the deadline, so this is a timeout.
    case 'NOT_CONTROLLER':
      return exitStatus.timedOut
    case 'INTERRUPTED':
    case 'CANCELLED':
      return exitStatus.interrupted
    default:
      return exitStatus.failed
  }
}

const pronouns = 'there|it|this|that|nothing|one|none'
const verbs = 'is|has|was|does|already|must|cannot|needs|belongs|contains|would'
/**
 * Matches a message that starts with an ordinary word. A word before a verb or punctuation may be a name, which a capital
 * would change, as in "orders has no partition 3".
 */
const ordinaryStart = new RegExp(`^((${pronouns}) |[a-z]+ (?!(${verbs}) ))`)

/** Formats the message as a sentence. It starts with a capital or a name, and ends with a full stop or a command. */
function sentence(cause: Error): string {
  const text = cause.message.trim()
  const capitalized = ordinaryStart.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text
  // A full stop after a command would be copied and pasted with it.
  return /[.!?]\)?$|\bsluice [a-z][^\n]*$/.test(capitalized) ? capitalized : `${capitalized}.`
}

/** Whether the error means that a broker did not respond. Other brokers still may. */
export function isUnreachable(cause: unknown): boolean {
  return ['BROKER_UNREACHABLE', 'TIMED_OUT'].includes(describeFailure(cause).code)
}

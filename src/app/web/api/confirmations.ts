/**
 * Ties a change to its dry run. The dry run returns a `previewId` with digests of its input and of the plan's target. A
 * request with that ID is planned again, and runs only if both are the same. The ID holds all that this check needs, so
 * any node can make it. A node also remembers the outcomes of recent IDs, so that a request whose response was lost can be repeated.
 */
import { hash, randomBytes } from 'node:crypto'
import { firstOfBusiest } from '../../../base/fair-share.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type ChangeQuery } from '../../../protocol/http/core/endpoint.ts'
import { type ChangeView } from '../../../protocol/http/core/views.ts'
import { HttpError, type WebRequest } from '../../../protocol/http/routes.ts'
import { CommandError, describeFailure } from '../../operations/failure.ts'
import { ClusterAccess, type WebContext } from '../cluster-access.ts'
import { StatusPoller } from '../status/status-poller.ts'
import { type PlannedChange } from './handlers.ts'

interface ChangeCall {
  /** The endpoint and its path parameter. */
  readonly subject: readonly [endpoint: string, name: string]
  /** The validated body. Undefined if the handler parses it. */
  readonly input: Readonly<Record<string, unknown>> | undefined
  readonly request: WebRequest
  readonly plan: (access: ClusterAccess) => Promise<PlannedChange>
}

interface Confirmation {
  readonly principal: string
  /** Of the subject and the body. */
  readonly requestDigest: string
  readonly outcome: Promise<ChangeView>
  /** The length of the result as JSON, once there is one. */
  length: number
}

const confirmationCountMax = 1000
/** For all remembered results together. That of a write lists every record. */
const resultLengthMax = 8 * 1024 * 1024

/** Previews or applies a change. Throws `HttpError` or `SluiceError`. */
export async function handleChange(
  access: ClusterAccess,
  call: ChangeCall,
  { dryRun = false, previewId, repeat = false }: ChangeQuery,
): Promise<ChangeView> {
  if (previewId !== undefined) {
    if (dryRun || !/^[\w-]{16}(\.[\w-]{22}){2}$/.test(previewId))
      throw invalid('Take previewId from the response to a dry run, and send it without dryRun.')
    return access.shared.service(Confirmations).confirm(call, previewId, repeat)
  }
  if (repeat) throw invalid('Send repeat with the previewId of the earlier request.')
  const planned = await call.plan(access)
  if (!dryRun) return apply(access.shared, planned)
  const { run: _, target, ...preview } = planned
  const nonce = randomBytes(12).toString('base64url')
  const hasSnapshot = (preview.snapshot ?? call.input?.['snapshot']) !== undefined
  const parts = [nonce, inputDigestOf(nonce, call, hasSnapshot), digestOf([nonce, target])]
  return { isDone: false, ...preview, previewId: parts.join('.') }
}

class Confirmations {
  readonly #shared: WebContext
  readonly #closed = new AbortController()
  /** By principal and preview ID, oldest first. */
  readonly #recent = new Map<string, Confirmation>()
  #totalLength = 0

  constructor(shared: WebContext) {
    this.#shared = shared
  }

  async confirm(call: ChangeCall, previewId: string, isRepeat: boolean): Promise<ChangeView> {
    const { caller, body } = call.request
    const { principal } = caller
    const key = `${previewId} ${principal}`
    const requestDigest = digestOf([call.subject, hash('sha256', body)])
    const known = this.#recent.get(key)
    if (known?.requestDigest === requestDigest)
      return isRepeat ? known.outcome.catch(throwAsFinal) : known.outcome
    if (known !== undefined)
      throw invalid('This previewId was already used for another request. Repeat the dry run.')
    if (isRepeat) {
      const message =
        'This node has no record of the earlier request: it did not arrive here, or the node has restarted. Check whether the change was applied before you make it again.'
      throw new HttpError(409, 'UNKNOWN_OUTCOME', message)
    }
    requirePreviewedInput(call, previewId)
    const outcome = this.#applyIfUnchanged(call, previewId)
    const confirmation = { principal, requestDigest, outcome, length: 0 }
    this.#recent.set(key, confirmation)
    this.#evict()
    const result = await outcome
    if (this.#recent.get(key) === confirmation) {
      confirmation.length = JSON.stringify(result).length
      this.#totalLength += confirmation.length
      this.#evict()
    }
    return result
  }

  async close(): Promise<void> {
    this.#closed.abort()
    return Promise.resolve()
  }

  /** Continues if the client disconnects, so that its repeated request finds a definite outcome. */
  async #applyIfUnchanged(call: ChangeCall, previewId: string): Promise<ChangeView> {
    const finished = new AbortController()
    const signal = AbortSignal.any([finished.signal, this.#closed.signal])
    try {
      const planned = await call.plan(
        new ClusterAccess(this.#shared, { caller: call.request.caller, signal }),
      )
      const [nonce, , targetDigest] = previewId.split('.')
      if (digestOf([nonce, planned.target]) !== targetDigest) throw targetChanged()
      return await apply(this.#shared, planned).catch(explainUnknownOutcome)
    } finally {
      finished.abort()
    }
  }

  #evict(): void {
    while (this.#recent.size > confirmationCountMax || this.#totalLength > resultLengthMax) {
      const [key = '', evicted] = firstOfBusiest(this.#recent, ([, one]) => one.principal) ?? []
      this.#recent.delete(key)
      this.#totalLength -= evicted?.length ?? 0
    }
  }
}

/** Also for a `run` whose broker finds that the target has changed since the plan. */
export function targetChanged(): HttpError {
  const message =
    'Nothing was done, because the target has changed since the preview. Review a new preview.'
  return new HttpError(409, 'TARGET_CHANGED', message)
}

async function apply(shared: WebContext, planned: PlannedChange): Promise<ChangeView> {
  const { run, target: _, ...plan } = planned
  const done = await run()
  // Producing records is frequent, and does not warrant a new status poll.
  if (done?.records === undefined) shared.service(StatusPoller).invalidate()
  return { isDone: true, ...plan, ...done }
}

function explainUnknownOutcome(cause: unknown): never {
  if (!(cause instanceof SluiceError) || cause.outcome !== 'unknown') throw cause
  const message = `The change may have been applied, so check before you make it again. ${describeFailure(cause).message}`
  throw new SluiceError(cause.code, message, { outcome: 'unknown', isRetriable: false, cause })
}

/**
 * Reports the failure of an earlier request with status 409. With its own status, such as 503, the client could not tell
 * it from a failure of the repeated request, after which the outcome is still open.
 */
function throwAsFinal(cause: unknown): never {
  const isRejection =
    cause instanceof HttpError ||
    cause instanceof CommandError ||
    (cause instanceof SluiceError && cause.outcome !== 'unknown')
  const { code, message } = describeFailure(cause)
  if (isRejection) throw new HttpError(409, code === 'USAGE' ? 'INVALID_ARGUMENT' : code, message)
  const unknown = 'The earlier request failed. Check whether the change was applied.'
  throw new HttpError(409, 'UNKNOWN_OUTCOME', cause instanceof SluiceError ? message : unknown)
}

function requirePreviewedInput(call: ChangeCall, previewId: string): void {
  const [nonce = '', previewed] = previewId.split('.')
  if (inputDigestOf(nonce, call, call.input?.['snapshot'] !== undefined) === previewed) return
  throw invalid(
    inputDigestOf(nonce, call, true) === previewed
      ? 'The dry run returned a snapshot. Add it to the body of the request with this previewId.'
      : 'This previewId is from a dry run of another request. Send the same path and body, or repeat the dry run.',
  )
}

/** Omits a password, because the ID appears in URLs, and the value of a snapshot, which the target covers. */
function inputDigestOf(nonce: string, call: ChangeCall, hasSnapshot: boolean): string {
  const { password: _, snapshot: __, ...fields } = call.input ?? {}
  const input = call.input === undefined ? hash('sha256', call.request.body) : sortKeys(fields)
  return digestOf([nonce, call.subject, input, hasSnapshot])
}

function sortKeys(json: unknown): unknown {
  if (typeof json !== 'object' || json === null) return json
  if (Array.isArray(json)) return json.map(sortKeys)
  const entries = Object.entries(json).toSorted(([one], [other]) => (one < other ? -1 : 1))
  return Object.fromEntries(entries.map(([key, value]) => [key, sortKeys(value)]))
}

function digestOf(value: unknown): string {
  return hash('sha256', JSON.stringify(value), 'base64url').slice(0, 22)
}

function invalid(message: string): HttpError {
  return new HttpError(400, 'INVALID_ARGUMENT', message)
}

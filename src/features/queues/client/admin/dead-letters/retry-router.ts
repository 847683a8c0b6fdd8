/**
 * Chooses the topic to which a dead-letter record is retried, so that only the group that failed receives it. That is
 * its source topic if nothing else reads it, and otherwise the group's retry topic. If neither works, the retry is
 * rejected. In the source topic, a header hides the record from groups that start later (`requeue.ts`).
 */
import { commandLine } from '../../../../../base/command-line.ts'
import { defaultRetryTopic, queueOf } from '../../../../../cluster/ownership/core/names.ts'
import { type TopicReadDeps } from '../read-topic.ts'
import { findReaders, readersText, type TopicReader } from '../topic-readers.ts'
import { isAuthorizationError } from '../../../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../../../client/errors.ts'
import { rejectOption } from '../../../../../client/handler/options.ts'
import { keepsKeyOrder } from '../../../core/settings/queue-settings.ts'
import { readLimits } from '../queue-limit-configs.ts'

/** Where a record failed. */
interface FailedIn {
  readonly topic: string
  readonly group: string | undefined
  /** The record is a job with a `uniqueId`, which it can claim only in its own topic. */
  readonly isUnique?: boolean
}

const allGroupsAdvice = 'To send to all of them, pass allGroups: true (--all-groups).'

/** Throws `INVALID_ARGUMENT`, because a value that is mistaken for false would retry the records. */
export function isValidateOnly({
  validateOnly = false,
}: {
  readonly validateOnly?: unknown
}): boolean {
  return typeof validateOnly === 'boolean'
    ? validateOnly
    : rejectOption('validateOnly must be true or false')
}

/** Serves one call, and remembers its decisions for that long. */
export class RetryRouter {
  readonly #deps: TopicReadDeps
  readonly #isForAllGroups: boolean
  readonly #routes = new Map<string, string>()

  /** Throws `INVALID_ARGUMENT`. */
  constructor(deps: TopicReadDeps, { allGroups = false }: { readonly allGroups?: unknown }) {
    if (typeof allGroups !== 'boolean') rejectOption('allGroups must be true or false')
    this.#deps = deps
    this.#isForAllGroups = allGroups
  }

  /** Rejects with `POLICY_VIOLATION` if others would receive the record, and with a denial if that is unknown. */
  async route(failed: FailedIn): Promise<string> {
    const key = JSON.stringify([failed.topic, failed.group, failed.isUnique])
    const to = this.#routes.get(key) ?? (await this.#choose(failed))
    this.#routes.set(key, to)
    return to
  }

  /** As `route`, for a retry by job ID. The ID can follow its job only within the source topic. */
  async requireSoleReader(failed: FailedIn, deadLetter: string, id: string): Promise<void> {
    const others = await this.#otherReaders(failed)
    if (others.length === 0) return
    const command = commandLine('dlq retry', [deadLetter, id])
    throw sharedError(failed, others, `For that group alone, retry its dead letter: ${command}.`)
  }

  async #choose(failed: FailedIn): Promise<string> {
    const { topic, group = '', isUnique = false } = failed
    const others = await this.#otherReaders(failed)
    if (others.length === 0) return topic
    if (group === '' || isUnique || (await this.#isOrdered(group)))
      throw sharedError(failed, others, '')
    const retryTopic = defaultRetryTopic(topic, group)
    const { readers } = await findReaders(this.#deps, retryTopic)
    if (readers.length === 1 && readers[0]?.name === group) return retryTopic
    const advice = `For that group alone, create the topic ${retryTopic}, have only ${group} read it, and retry again: add it to a consumer's topics, whereas a queue's workers find it within 30 s.`
    throw sharedError(failed, others, advice)
  }

  async #otherReaders({ topic, group }: FailedIn): Promise<readonly TopicReader[]> {
    if (this.#isForAllGroups) return []
    const { readers, denials } = await findReaders(this.#deps, topic)
    const others = readers.filter(({ type, name }) => type === 'table' || name !== group)
    const [denial] = denials
    // The topic of a job queue exists for that queue, whose owner needs no ACL on the cluster to retry its jobs.
    if (others.length > 0 || denial === undefined || group === queueOf(topic)) return others
    const message = `Nothing was retried, because this principal cannot see which groups read ${topic}. ${allGroupsAdvice} Otherwise: ${denial.message}`
    throw new SluiceError(denial.code, message)
  }

  /** A job in the retry topic would run beside the other jobs of its key. */
  async #isOrdered(group: string): Promise<boolean> {
    const { cluster, deadline } = this.#deps
    try {
      return keepsKeyOrder(await readLimits(cluster, group, deadline()))
    } catch (cause) {
      if (isAuthorizationError(cause)) return true
      throw cause
    }
  }
}

function sharedError(
  { topic, group }: FailedIn,
  others: readonly TopicReader[],
  advice: string,
): SluiceError {
  const parts = [
    `Nothing was retried, because what ${group === undefined ? 'an unknown group' : `group ${group}`} failed on in ${topic} would also be repeated for ${readersText(others)}.`,
    advice,
    allGroupsAdvice,
  ]
  return new SluiceError('POLICY_VIOLATION', parts.filter(Boolean).join(' '))
}

/**
 * Creates the logs of new replicas, retrying until their directory accepts writes. A failing directory is logged once,
 * not for each partition and attempt.
 */
import { type DirectoryId } from '../../base/id.ts'
import { type TopicConfig } from '../../config/settings/topic-settings.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { logPolicy } from '../partitions/hosted-partition.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { type PartitionLog } from '../storage/partition-log.ts'

/** The log's directory and configuration in the latest image. */
export interface LogPlan {
  readonly directoryId: DirectoryId | undefined
  readonly config: TopicConfig
}

interface LogCreatorDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly directories: LogDirectories
}

const retryMs = 1000

export class LogCreator {
  readonly #deps: LogCreatorDeps
  /** Directories in which the last attempt failed. */
  readonly #failing = new Set<DirectoryId>()

  constructor(deps: LogCreatorDeps) {
    this.#deps = deps
  }

  /** Returns undefined if the log is no longer needed or its directory is not open. */
  async create(
    request: {
      readonly topicName: string
      readonly id: PartitionId
      readonly plan: () => LogPlan | undefined
    },
    signal: AbortSignal,
  ): Promise<PartitionLog | undefined> {
    const { directories, ports } = this.#deps
    const { topicName, id } = request
    while (!signal.aborted) {
      const plan = request.plan()
      const directory = directories.withId(plan?.directoryId)
      if (plan === undefined || directory === undefined || directory.state() === 'offline')
        return undefined
      try {
        const log = await directories.createLog(directory, {
          ...id,
          policy: logPolicy(plan.config),
        })
        this.#failing.delete(directory.directoryId)
        return log
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        if (!this.#failing.has(directory.directoryId)) {
          const fields = { topic: topicName, ...id, path: directory.path, cause }
          ports.telemetry.log('error', 'log-not-created', fields)
        }
        this.#failing.add(directory.directoryId)
        await directories.stateChanged.wait({
          signal,
          timeout: { clock: ports.clock, ms: retryMs },
        })
      }
    }
    return undefined
  }
}

/**
 * Decides what retention deletes from the partitions that this broker leads, for local and tiered logs alike. A broker
 * that may be behind the controller postpones retention, since it could lack a raised limit or the first backlog.
 */
import { type NodeConfigContext, topicConfig } from '../../../config/effective-config.ts'
import { planRetention, type Retention } from '../../partitions/core/retention-plan.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type InspectRetention, type PlanRetention } from '../../partitions/log-retention.ts'
import { type MetadataPublisher } from '../../../cluster/raft/metadata-publisher.ts'
import { type BrokerServices } from '../broker-services.ts'
import { Coalescer } from '../../../runtime/coalescer.ts'
import { type CatchUpDeps, requireCurrent } from '../handlers/catch-up.ts'

const waitMs = 2000

interface RetentionPlannerDeps {
  readonly metadata: Pick<MetadataPublisher, 'current'>
  readonly nodeConfig: NodeConfigContext
  readonly freshness: ConfigFreshness
  readonly services: BrokerServices
}

export class RetentionPlanner {
  readonly #deps: RetentionPlannerDeps
  #isBehind = false

  constructor(deps: RetentionPlannerDeps) {
    this.#deps = deps
  }

  /** Updates what `plan` knows. */
  async prepare(): Promise<void> {
    await this.#refresh(false)
  }

  /**
   * Like `prepare`, and returns whether the configs are confirmed. Uploads must not wait for blocked backlogs in each
   * partition, so only `prepare` retries those.
   */
  async prepareTiered(): Promise<boolean> {
    await this.#refresh(this.#deps.services.sole.backlogs?.isBlocked() === true)
    return !this.#isBehind
  }

  /** The caller deletes the records below the result. */
  readonly plan: PlanRetention = (hosted, segments, retention) => {
    const due = planRetention(segments, retention)
    if (due !== undefined && this.#isPostponed(hosted, retention)) return undefined
    const { backlogs } = this.#deps.services.sole
    return backlogs === undefined ? due : backlogs.plan(hosted, segments, retention, due)
  }

  readonly inspect: InspectRetention = async (hosted) =>
    this.#deps.services.sole.backlogs?.inspect(hosted) ?? false

  async #refresh(keepsBacklogs: boolean): Promise<void> {
    const { freshness, services } = this.#deps
    const isBehind = !(await freshness.confirm())
    if (!keepsBacklogs) await services.sole.backlogs?.refresh()
    this.#isBehind = isBehind
  }

  /** The caller's limits can be older than the image. A broker without free space may need the deletion to catch up. */
  #isPostponed(hosted: HostedPartition, { retentionMs, retentionBytes }: Retention): boolean {
    const isUrgent = !hosted.hasSpace() && hosted.remote() === undefined
    const { metadata, nodeConfig } = this.#deps
    const config = topicConfig(metadata.current(), nodeConfig, hosted.topicName)
    return (
      (this.#isBehind && !isUrgent) ||
      !config['cleanup.policy'].includes('delete') ||
      config['retention.ms'] !== retentionMs ||
      config['retention.bytes'] !== retentionBytes
    )
  }
}

/**
 * Confirms that this broker has the latest configs before it does something irreversible by them, such as retention or
 * compaction. Without a controller it also accepts no records, so postponing that work fills no disk.
 */
export class ConfigFreshness {
  readonly #deps: CatchUpDeps
  readonly #checks = new Coalescer(async () => this.#check())
  #isConfirmed = true

  constructor(deps: CatchUpDeps) {
    this.#deps = deps
  }

  /** Whether the image has every change that was committed before the call. Waits briefly for them. */
  async confirm(): Promise<boolean> {
    await this.#checks.run()
    return this.#isConfirmed
  }

  async #check(): Promise<void> {
    const { ports, background } = this.#deps
    const deadlineAtMs = ports.clock.nowMs() + waitMs
    const isConfirmed = (await requireCurrent(this.#deps, { deadlineAtMs })) === undefined
    if (this.#isConfirmed && !isConfirmed && !background.isClosing)
      ports.telemetry.log('warn', 'configs-unconfirmed', { waitMs })
    this.#isConfirmed = isConfirmed
  }
}

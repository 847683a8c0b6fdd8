/**
 * Decides what retention deletes from the partitions that this broker leads, for local and tiered logs alike. A broker
 * that may be behind the controller postpones retention, since it could lack a raised limit or the first backlog.
 */
import { type NodeConfigContext, topicConfig } from '../../config/effective-config.ts'
import { planRetention, type Retention } from '../partitions/core/retention-plan.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type InspectRetention, type PlanRetention } from '../partitions/log-retention.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type BrokerServices } from './broker-services.ts'
import { type ConfigFreshness } from './config-freshness.ts'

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

/**
 * Enforces `retention.bytes` on the partitions of queues. Retention spares unfinished jobs, so their leader rejects new
 * records while the log from the oldest one on has reached the limit. It asks the share coordinators first, so that a
 * queue whose workers have caught up is never reported as full.
 */
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { reject } from '../../../../protocol/core/api/error-code.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { queueFullMessage } from '../../core/partition/backlog-retention.ts'
import { type WritePolicySource } from '../../../../log/partitions/write-policies.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type JobRetention } from './job-retention.ts'

export interface CapacityDeps {
  readonly ports: { readonly clock: Clock }
  readonly background: Lifecycle
  readonly jobRetention: JobRetention
}

/** The writes to other topics never wait for the share coordinators, and cause at most one request per interval. */
const discoveryMs = 1000
/** Completions reach the share coordinator in batches, so a queue that has just become full gets this long to drain. */
const graceMs = 250
const pollMs = 50

export function queueCapacity({
  ports,
  background,
  jobRetention,
}: CapacityDeps): WritePolicySource {
  const { backlogs } = jobRetention
  let discoveredAtMs = -Infinity
  const discoverQueues = (): void => {
    if (ports.clock.nowMs() - discoveredAtMs < discoveryMs || background.isClosing) return
    discoveredAtMs = ports.clock.nowMs()
    background.spawn('queue-capacity', async () => backlogs.refresh())
  }
  return (hosted, image) => {
    const { 'retention.bytes': limitBytes, 'cleanup.policy': policy } = hosted.config()
    if (limitBytes < 0 || !policy.includes('delete') || hosted.isInternal) return undefined
    if (!image.topicIds.has(shareStateTopic)) return undefined
    let [spareBytes, version, isFull] = [0, -1, false]
    const hasCapacity = (): boolean => {
      if (spareBytes > 0 && version === backlogs.version) return true
      const usedBytes = jobRetention.backlogBytes(hosted)
      if (usedBytes === undefined && spareBytes <= 0 && version >= 0) discoverQueues()
      version = backlogs.version
      spareBytes = limitBytes - (usedBytes ?? 0)
      return spareBytes > 0 || (usedBytes ?? 0) === 0
    }
    const awaitCapacity = async (): Promise<void> => {
      const untilMs = ports.clock.nowMs() + (isFull ? 0 : graceMs)
      if (!hasCapacity()) await backlogs.refresh()
      while (!hasCapacity() && ports.clock.nowMs() < untilMs) {
        await sleep(ports.clock, pollMs)
        await backlogs.refresh()
      }
    }
    return {
      hasCapacity,
      awaitCapacity,
      transform: (batches) => {
        isFull = !hasCapacity()
        if (isFull)
          return reject(
            'POLICY_VIOLATION',
            queueFullMessage(queueOf(hosted.topicName), hosted, limitBytes),
          )
        spareBytes -= batches.length
        return { ok: true, value: batches }
      },
    }
  }
}

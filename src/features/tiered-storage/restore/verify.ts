/**
 * Checks a backup without restoring it. It reads every document and block as a restore would, and validates the
 * batches as the broker that receives them would.
 */
import { offset } from '../../../base/id.ts'
import { validateImported } from '../../../protocol/core/record/imported-batches.ts'
import { endOf } from '../core/tiered/manifest.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type BackupLoss, type BackupReader, type TopicBackup } from './backup-reader.ts'
import { orDamage } from './point-reader.ts'

const partitionConcurrencyMax = 4

/** Returns what a restore would lose. `onRead` receives the size of each run of batches. Rejects with `ObjectStoreFault`. */
export async function verifyTopic(
  backups: BackupReader,
  backup: TopicBackup,
  onRead: (bytes: number) => void,
): Promise<readonly BackupLoss[]> {
  const manifests = [...backup.manifests].toSorted(([one], [other]) => one - other)
  const found = await mapBounded(
    partitionConcurrencyMax,
    manifests,
    async ([partition, manifest]) => {
      const losses: BackupLoss[] = []
      let reached = offset(0)
      const lostFromHere = (reason: string): readonly BackupLoss[] => {
        const from = offset(Math.max(reached, manifest.start))
        return [...losses, { partition, offsets: { from, to: endOf(manifest) }, reason }]
      }
      for await (const { bytes, loss } of backups.batches(backup, partition, manifest.start)) {
        if (loss === undefined) onRead(bytes.length)
        else losses.push(loss)
        // A call stops before an invalid batch, and the next one reports it.
        for (let rest = bytes; rest.length > 0;) {
          const checked = validateImported(rest, reached)
          if (!checked.ok) return lostFromHere(checked.message)
          if (checked.batches.length === 0) return lostFromHere('a batch is incomplete or repeated')
          reached = checked.ranges.at(-1)?.endOffset ?? reached
          rest = rest.subarray(
            checked.batches.byteOffset - rest.byteOffset + checked.batches.length,
          )
        }
      }
      const isComplete = Math.max(reached, manifest.start) >= endOf(manifest)
      return isComplete ? losses : lostFromHere('its objects end before its manifest does')
    },
  )
  return [...backup.damaged, ...found.flat(), ...(await backups.groupOffsets(backup)).damaged]
}

/**
 * Checks what only a tiered topic has: its deletion marker, and the records that an unclean election has set aside.
 * Returns a message for each corrupt object. Rejects with `ObjectStoreFault`.
 */
export async function verifyRetained(
  backups: BackupReader,
  backup: TopicBackup,
): Promise<readonly string[]> {
  const problems = backup.deletionProblem === undefined ? [] : [backup.deletionProblem]
  const preserved = await orDamage(backups.withPreservedManifests(backup))
  if (typeof preserved === 'string') return [...problems, preserved]
  for (const [partition, manifest] of preserved.manifests) {
    if (manifest === backup.manifests.get(partition)) continue
    for await (const { loss } of backups.batches(preserved, partition, manifest.start))
      if (loss !== undefined) problems.push(loss.reason)
  }
  return problems
}

/**
 * Checks the documents of a cluster that belong to no topic: its inventory, share groups and schemas. Returns a message
 * for each kind that is corrupt. Rejects with `ObjectStoreFault`.
 */
export async function verifyClusterDocuments(
  backups: BackupReader,
  clusterId: string,
): Promise<readonly string[]> {
  const results: unknown[] = [
    await orDamage(backups.checkedInventory(clusterId)),
    await orDamage(backups.shareGroups(clusterId)),
  ]
  for (const topicId of await backups.registryIds(clusterId))
    results.push(await orDamage(backups.registry({ clusterId, topicId })))
  return results.filter((result) => typeof result === 'string')
}

/**
 * Copies a log directory file by file while a worker writes to it, and judges the logs of such a copy. They may lack any
 * suffix, but must be a gapless part of one history that was really appended.
 */
import { copyFile, mkdir, readdir } from 'node:fs/promises'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { concatBytes, equalBytes } from '../../src/base/bytes.ts'
import { type Random } from '../../src/base/random.ts'
import { firstMismatch, recordsFrom } from '../sim/scenarios/storage/compacted-log.ts'
import { type RecoveredLog } from '../sim/scenarios/storage/log-model.ts'
import { type ModelEvent } from './protocol.ts'

type Append = Extract<ModelEvent, { type: 'append' }>

/** Copies in a random order and at a random pace. Like `cp`, it skips files that are deleted meanwhile. */
export async function copyHot(from: string, to: string, random: Random): Promise<void> {
  await mkdir(to)
  const entries = await readdir(from, { withFileTypes: true })
  while (entries.length > 0)
    for (const entry of entries.splice(random.below(entries.length), 1)) {
      const [source, target] = [path.join(from, entry.name), path.join(to, entry.name)]
      if (random.chance(0.3)) await sleep(random.below(15))
      if (entry.isDirectory()) await copyHot(source, target, random)
      else if (entry.isFile())
        await copyFile(source, target).catch((cause: unknown) => {
          if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause
        })
    }
}

/** Every sequence of batches that one log has ever had. */
export class AppendHistory {
  readonly #histories: Append[][] = [[]]

  add(append: Append): void {
    const current = this.#histories.at(-1) ?? []
    if ((current.at(-1)?.next ?? 0) <= append.base) current.push(append)
    else this.#histories.push([...current.filter(({ next }) => next <= append.base), append])
  }

  /** Returns the batches of the current history that end above `start`. */
  batchesFrom(start: number): readonly Append[] {
    return this.#histories.at(-1)?.filter(({ next }) => next > start) ?? []
  }

  /** Continues with the history of which `found` is a part. Returns false if there is none. */
  resume(found: RecoveredLog, isCompacted: boolean): boolean {
    const { start, end, bytes } = found
    const match = this.#histories.findLast((history) => {
      const batches = history.filter(({ next }) => start < next && next <= end)
      if ((batches.at(-1)?.next ?? start) !== end) return false
      const appended = concatBytes(batches.map((batch) => batch.bytes))
      if (!isCompacted) return equalBytes(appended, bytes)
      return firstMismatch(recordsFrom(appended, start), recordsFrom(bytes, start)) === undefined
    })
    if (match !== undefined) this.#histories.push(match.filter(({ next }) => next <= end))
    return match !== undefined
  }
}

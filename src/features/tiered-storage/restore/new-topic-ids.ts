/**
 * Tracks the IDs that the topics of one restore receive, and writes them into the records that name topics by ID. A
 * topic with such records (`hasTopicIds`) must be restored after the topics that they name.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { type Offset, type TopicId } from '../../../base/id.ts'
import { hasTopicIds, withNewTopicIds } from '../core/backup/restored-state.ts'
import {
  batchHeaderBytes,
  compression,
  withCompressedRecords,
} from '../../../protocol/core/record/batch-header.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { type TopicBackup } from './backup-reader.ts'
import { decompressed, splitBatches } from './backup-records.ts'
import { type RestoreOptions } from './restore.ts'

/** Moves the topics whose records name other topics to the end. */
export function inRestoreOrder<T>(
  topics: readonly T[],
  nameOf: (topic: T) => string,
): readonly T[] {
  const rankOf = (topic: T): number => Number(hasTopicIds(nameOf(topic)))
  return topics.toSorted((one, other) => rankOf(one) - rankOf(other))
}

export class NewTopicIds {
  /** By the topic's ID in the backup. */
  readonly ids = new Map<string, TopicId>()
  /** The log end offsets of each restored topic, by its ID in the backup. */
  readonly logEnds = new Map<string, readonly Offset[]>()
  readonly #compressor: Compressor

  constructor(compressor: Compressor) {
    this.#compressor = compressor
  }

  /** The options with which `restoreTopic` takes part. */
  optionsFor({
    topicId,
    spec,
  }: TopicBackup): Pick<RestoreOptions, 'onCreated' | 'onFinalized' | 'rewrite'> {
    const rewrite = async (batches: Uint8Array): Promise<Uint8Array> => {
      const rewritten: Uint8Array[] = []
      for (const batch of splitBatches(batches))
        rewritten.push(await this.#rewrite(spec.name, batch))
      return concatBytes(rewritten)
    }
    return {
      onCreated: (id) => this.ids.set(topicId, id),
      onFinalized: (ends) => this.logEnds.set(topicId, ends),
      ...(hasTopicIds(spec.name) && { rewrite }),
    }
  }

  async #rewrite(topicName: string, batch: Uint8Array): Promise<Uint8Array> {
    const plain = withNewTopicIds(topicName, await decompressed(this.#compressor, batch), this)
    const codec = compression(batch, 0)
    if (plain === undefined || codec === 'none') return plain ?? batch
    const records = await this.#compressor.compress(codec, plain.subarray(batchHeaderBytes))
    return withCompressedRecords(plain, 0, { codec, records })
  }
}

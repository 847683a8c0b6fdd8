/**
 * Derives the configuration of a crash campaign from its seed: the storage settings, the logs and the kind of
 * directory.
 */
import { clusterId, nodeId } from '../../src/base/id.ts'
import { type Random, seededRandom } from '../../src/base/random.ts'
import { levelStores } from '../../src/host/leveldb/level-stores.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { systemEntropy } from '../../src/host/system/system-entropy.ts'
import { systemFileStore } from '../../src/host/system/files/system-file-store.ts'
import { type OpenDirectoryOptions } from '../../src/log/storage/directory-options.ts'
import { LogDirectory } from '../../src/log/storage/log-directory.ts'
import { type FlushMode } from '../../src/log/storage/log-policy.ts'
import { type StorageSettings } from '../../src/log/storage/storage-settings.ts'
import { drawSettings } from '../sim/scenarios/storage/storage-fixture.ts'

const kib = 1024

export interface CampaignConfig {
  /** A metadata directory has one log, and writes the commit mark after every group. */
  readonly isMetadata: boolean
  readonly settings: StorageSettings
  readonly flushes: readonly FlushMode[]
  /** Indexed by log. */
  readonly areCompacted: readonly boolean[]
  readonly segmentBytes: number
}

/** One seed in five gets a metadata directory. */
export function configOf(seed: string): CampaignConfig {
  const random = seededRandom(seed).fork('shape')
  const isMetadata = random.chance(0.2)
  const count = isMetadata ? 1 : 2 + random.below(4)
  const keyed = random.fork('compacted')
  const settings = drawSettings(random.fork('settings'))
  return {
    areCompacted: Array.from({ length: count }, () => !isMetadata && keyed.chance(0.3)),
    isMetadata,
    // Ensures that some direct writes go to a log's dedicated file and others to a shared file.
    settings: { ...settings, ownFileBytesMin: 1.5 * settings.directBytesMin },
    flushes: Array.from({ length: count }, () => flushOf(isMetadata, random)),
    segmentBytes: random.chance(0.5) ? 16 * kib : 64 * kib,
  }
}

function flushOf(isMetadata: boolean, random: Random): FlushMode {
  return !isMetadata && random.chance(0.3) ? 'interval' : 'ack'
}

const owner = { clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }

/** Formats the directory before the first cycle, without crashes. */
export async function formatDirectory(path: string): Promise<void> {
  const ports = { files: systemFileStore(), stores: levelStores(), entropy: systemEntropy() }
  await LogDirectory.format({ ...ports, ...owner, path })
}

/** The options that open the directory on the real file system. */
export function openOptions(
  path: string,
  { settings, isMetadata }: CampaignConfig,
  { bootId, clockOffsetMs }: { readonly bootId: string; readonly clockOffsetMs: number },
): OpenDirectoryOptions {
  const clock = systemClock()
  return {
    ports: {
      clock: { ...clock, wallMs: () => clock.wallMs() + clockOffsetMs },
      entropy: systemEntropy(),
      files: { ...systemFileStore(), bootId: async () => Promise.resolve(bootId) },
      stores: levelStores(),
      telemetry: {
        log: (level, event, fields) => {
          if (level === 'error') process.stderr.write(`${event} ${textOf(fields)}\n`)
        },
      },
    },
    ...owner,
    path,
    settings,
    markEachGroup: isMetadata,
  }
}

function textOf(fields: unknown): string {
  return JSON.stringify(fields, (_, value: unknown) =>
    value instanceof Error ? (value.stack ?? value.message) : value,
  )
}

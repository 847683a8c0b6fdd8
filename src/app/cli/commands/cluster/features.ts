/** `sluice features …`: shows and changes the cluster's finalized feature levels (KIP-584). */
import { type Command } from 'commander'
import { supportedFeatures } from '../../../../cluster/metadata/core/features.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { fanOutOptions, withClient } from '../../connect.ts'
import { CommandError, describeFailure } from '../../../operations/failure.ts'
import { Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { type FeatureDescription } from '../../../../protocol/core/api/features.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { type Client } from '../../../sdk/client.ts'

const help = `
After you upgrade all nodes, new features stay off until you raise their levels. A node that does not support
a finalized level cannot join, so a level cannot be raised while such a node is in the cluster.

Examples:
  sluice features describe
  sluice features upgrade
  sluice features upgrade transaction.version=2
  sluice features downgrade transaction.version=1`

/** The errors of a controller that does not know a feature or a level. */
const unsupportedLevelError = /^Unknown feature |^Unsupported level \d+ of /

const supportedByCli = Object.fromEntries(supportedFeatures.map(({ name, max }) => [name, max]))

export function addCommand(program: Command): void {
  const features = program
    .command('features')
    .description('Show, upgrade or downgrade feature levels.')
    .addHelpText('after', help)
  features
    .command('describe')
    .description('Show the finalized levels and the levels that all brokers support')
    .action(describe)
  features
    .command('upgrade [features...]')
    .description('Raise the given features (NAME=LEVEL), or all features to their latest levels')
    .action(upgrade)
  features
    .command('downgrade <features...>')
    .description('Lower the given features (NAME=LEVEL)')
    .action(downgrade)
}

async function describe(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const features = await withClientWarnIfStale(shell, async (client) =>
    client.admin.describeFeatures(),
  )
  await shell.printTable(features, {
    head: ['FEATURE', 'LEVEL', 'SUPPORTED'],
    rows: features.map(({ name, level, min, max }) => [name, String(level), `${min} to ${max}`]),
  })
}

async function upgrade(words: readonly string[], _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const named = levelsOf(words)
  const levels = await withClient(shell, async (client) => {
    const byBroker = await levelsByBroker(client, fanOutOptions(shell).timeoutMs)
    const known =
      byBroker.size > 0
        ? highestOf([...byBroker.values()])
        : newestOf(await client.admin.describeFeatures())
    const target = words.length > 0 ? named : known
    await client.admin.updateFeatures(target).catch(async (cause: unknown) => {
      // An older controller rejects a level that it does not know, but its error names no node.
      const isKnown = Object.entries(target).every(([name, level]) => level <= (known[name] ?? 0))
      const { message } = describeFailure(cause)
      if (!isKnown || !unsupportedLevelError.test(message)) throw cause
      const { leaderId } = await client.admin.describeQuorum()
      const behind = [
        `controller ${leaderId} runs an older version`,
        ...brokersBehind(byBroker, target),
      ]
      const next = 'Upgrade these nodes, then run this command again.'
      throw new SluiceError(
        'INVALID_REQUEST',
        `Not every node supports the new levels: ${behind.join(', ')}. ${next}`,
      )
    })
    if (words.length === 0) warnOfOldBrokers(shell, byBroker)
    return target
  })
  printLevels(shell, levels)
}

/**
 * Warns of brokers that are older than this CLI. If none has been upgraded yet, the cluster does not know the newer
 * levels.
 */
function warnOfOldBrokers(shell: Shell, byBroker: ReadonlyMap<number, FeatureLevels>): void {
  const behind = brokersBehind(byBroker, supportedByCli)
  if (behind.length === 0) return
  const message = `The cluster is older than this CLI: ${behind.join(', ')}. Upgrade the nodes, then run this command again.`
  // @warning advice: Some nodes run an older release, which limits the feature levels.
  shell.warn({ code: 'NODES_NOT_UPGRADED', message })
}

async function downgrade(words: readonly string[], _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const levels = levelsOf(words)
  await withClient(shell, async (client) => client.admin.updateFeatures(levels, { mayLower: true }))
  printLevels(shell, levels)
}

function levelsOf(words: readonly string[]): Readonly<Record<string, number>> {
  return Object.fromEntries(
    words.map((word) => {
      const [, name = '', level = ''] = /^([^=]+)=(.*)$/.exec(word) ?? []
      if (name === '') throw new CommandError('USAGE', `Expected NAME=LEVEL, not '${word}'.`)
      return [name, parseInteger(level, { what: `The level of ${name}` })]
    }),
  )
}

function printLevels(shell: Shell, levels: Readonly<Record<string, number>>): void {
  const named = Object.entries(levels).map(([name, level]) => `${name} is at level ${level}`)
  shell.printResult(levels, `${named.join(', ')}.`)
}

// Finds the target levels of `sluice features upgrade`. Every broker is queried, because a broker that still runs an
// older version does not know that a newer level exists.

/** Levels by feature name. */
export type FeatureLevels = Readonly<Record<string, number>>

/** The highest levels that each broker supports, by broker ID. Brokers that do not respond are omitted. */
async function levelsByBroker(
  client: Client,
  timeoutMs: number,
): Promise<ReadonlyMap<number, FeatureLevels>> {
  const { brokers } = await client.admin.describeCluster()
  const view = client.connection()
  const deadline = { atMs: view.ports.clock.nowMs() + timeoutMs }
  const live = brokers.filter(({ isFenced }) => !isFenced)
  const responses = live.map(async ({ id: to }) => {
    try {
      const { features } = await requestAnyBroker(view, 'describe-features', {}, { to, deadline })
      return [[to, newestOf(features)] as const]
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      return []
    }
  })
  return new Map((await Promise.all(responses)).flat())
}

function newestOf(features: readonly FeatureDescription[]): FeatureLevels {
  return Object.fromEntries(features.map(({ name, newest }) => [name, newest]))
}

function highestOf(all: readonly FeatureLevels[]): FeatureLevels {
  const highest: Record<string, number> = {}
  for (const [name, level] of all.flatMap((levels) => Object.entries(levels)))
    highest[name] = Math.max(level, highest[name] ?? level)
  return highest
}

/** One phrase for each broker that does not support `target`: `broker 3 supports metadata.version 9 at most`. */
function brokersBehind(
  byBroker: ReadonlyMap<number, FeatureLevels>,
  target: FeatureLevels,
): readonly string[] {
  return [...byBroker].flatMap(([id, supported]) => {
    const lower = Object.entries(target)
      .filter(([name, level]) => (supported[name] ?? 1) < level)
      .map(([name]) => `${name} ${supported[name] ?? 1}`)
    return lower.length === 0 ? [] : `broker ${id} supports ${lower.join(' and ')} at most`
  })
}

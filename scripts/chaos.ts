/**
 * `npm run chaos`: injects faults into clusters of containers under client load, then checks what the clients observed.
 * Each run prints its fault plan first. The last line of output is the result.
 *
 *   npm run chaos -- [--process] [--store] [--runs N] [--seconds S | --each] [--seed X] [--only kill,cut]
 *                    [--partitions N] [--members N] [--member-life S]
 */
import { parseArgs } from 'node:util'
import { type Campaign, chaosCampaign, failuresOf, formatVerdict } from '../test/chaos/campaign.ts'
import { startExitWatchdog } from '../test/chaos/exit-watchdog.ts'
import { faultKinds } from '../test/chaos/plan.ts'
import { openDocker } from '../test/chaos/cluster/docker.ts'

const artifactDirectory = '.sluice/chaos'

process.exitCode = await main()
startExitWatchdog(artifactDirectory)

async function main(): Promise<number> {
  try {
    const { values } = parseArgs({
      options: {
        process: { type: 'boolean', default: false },
        store: { type: 'boolean', default: false },
        runs: { type: 'string', default: '1' },
        seconds: { type: 'string' },
        each: { type: 'boolean', default: false },
        seed: { type: 'string', default: String(Date.now() % 1e9) },
        only: { type: 'string' },
        partitions: { type: 'string' },
        members: { type: 'string' },
        'member-life': { type: 'string' },
      },
    })
    const only = values.only?.split(',')
    const unknownKind = only?.find((kind) => faultKinds.every((known) => known !== kind))
    if (unknownKind !== undefined)
      throw new Error(`--only takes ${faultKinds.join(', ')}, not '${unknownKind}'`)
    if (values.each && values.seconds !== undefined)
      throw new Error('--each determines the length of a run, so omit --seconds')
    const print = (line: string): void => {
      console.log(line)
    }
    const campaign: Campaign = {
      runCount: parsePositiveInteger(values.runs, '--runs'),
      seconds: values.each ? 'each' : parsePositiveInteger(values.seconds ?? '120', '--seconds'),
      seed: values.seed,
      hasStore: values.store,
      evidenceDirectory: artifactDirectory,
      overrides: {
        ...(values.partitions !== undefined && {
          partitionCount: parsePositiveInteger(values.partitions, '--partitions'),
        }),
        ...(values.members !== undefined && {
          memberCount: parsePositiveInteger(values.members, '--members'),
        }),
        ...(values['member-life'] !== undefined && {
          memberLifeMs: 1000 * parsePositiveInteger(values['member-life'], '--member-life'),
        }),
      },
      ...(only && { kinds: faultKinds.filter((kind) => only.includes(kind)) }),
    }
    const docker = values.process ? undefined : await openDocker()
    if (typeof docker === 'string')
      throw new Error(
        `containers not run: ${docker}. Use --process to run the nodes as local processes.`,
      )
    const verdict = await chaosCampaign({ ...campaign, ...(docker && { docker }) }, print).finally(
      docker?.janitor.close,
    )
    print(formatVerdict(verdict))
    return failuresOf(verdict).length === 0 ? 0 : 1
  } catch (cause) {
    console.error(`chaos: ${cause instanceof Error ? cause.message : String(cause)}`)
    return 2
  }
}

function parsePositiveInteger(text: string, option: string): number {
  if (!/^[1-9]\d{0,5}$/.test(text))
    throw new Error(`${option} takes a positive integer, not '${text}'`)
  return Number(text)
}

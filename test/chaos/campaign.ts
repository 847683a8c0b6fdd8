/** Runs a campaign: a sequence of chaos runs with derived seeds. `npm run chaos` and the chaos tests call it. */
import { createWriteStream } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { finished } from 'node:stream/promises'
import { buildOf, isInHistory, lastRelease } from '../rolling/releases.ts'
import { type FaultKind, faultKinds, planChaos, formatPlan } from './plan.ts'
import { type ChaosResult, runChaos } from './run.ts'
import { type Docker } from './cluster/docker.ts'
import { type Janitor, startJanitor } from './cluster/janitor.ts'
import { openChaosStore } from './cluster/object-store.ts'
import { openProcessCluster, processFaults } from './cluster/process-cluster.ts'
import { type ChaosCluster, type ClusterOptions } from './cluster/chaos-cluster.ts'

export interface Campaign {
  /** If present, nodes run as containers. Otherwise they run as plain processes. */
  readonly docker?: Docker
  /** Whether topics use tiered storage with a real object store. */
  readonly hasStore?: boolean
  readonly runCount: number
  /** The approximate length of a run, or `each` to inject every kind of fault once. */
  readonly seconds: number | 'each'
  /** A single run uses this seed. With several runs, run N uses `<seed>.N`. */
  readonly seed: string
  /** Restricts the faults to these kinds, which the host must support. Default: all, or in a timed run all supported. */
  readonly kinds?: readonly FaultKind[]
  /** Overrides values that the seed would otherwise determine. */
  readonly overrides?: Parameters<typeof planChaos>[0]['overrides']
  /** The directory where a failed run saves its plan, its history and the logs of all nodes. */
  readonly evidenceDirectory: string
}

/** The totals of a campaign. */
export interface CampaignVerdict {
  readonly runCount: number
  readonly failedSeeds: readonly string[]
  readonly faults: ReadonlyMap<FaultKind, number>
  /** The kinds that a campaign of `each` kind did not inject, because a run failed first. */
  readonly missedKinds: readonly FaultKind[]
  readonly acknowledged: number
  readonly read: number
  readonly recoveryMsMax: number
}

/** What a host needs for the faults that not every host supports. Any other such fault needs root on Linux. */
const requirements: Readonly<Partial<Record<FaultKind, string>>> = {
  'clock-jump': 'the package faketime',
  upgrade: `commit ${lastRelease.name} in the git history`,
}

/**
 * With `each`, these kinds get a separate run, because they change the cluster for all its faults: `delay` replaces
 * the kernel's network faults with proxies, and `upgrade` lowers `metadata.version`.
 */
const separateKinds: readonly FaultKind[] = ['delay', 'upgrade']

/** Returns the kinds of faults of each run. Throws if the campaign requires a kind that is not in `supported`. */
export function kindsPerRun(
  { kinds, seconds, runCount }: Pick<Campaign, 'kinds' | 'seconds' | 'runCount'>,
  supported: readonly FaultKind[],
): readonly (readonly FaultKind[])[] {
  const wanted = kinds ?? (seconds === 'each' ? faultKinds : supported)
  const unavailable = wanted
    .filter((kind) => !supported.includes(kind))
    .map((kind) => `${kind} needs ${requirements[kind] ?? 'root on Linux'}`)
  if (unavailable.length > 0)
    throw new Error(`this host cannot inject every fault: ${unavailable.join(', ')}`)
  const isSeparate = (kind: FaultKind): boolean =>
    seconds === 'each' && separateKinds.includes(kind)
  const round = [wanted.filter((kind) => !isSeparate(kind)), wanted.filter(isSeparate)]
  return Array.from({ length: runCount }, () => round.filter(({ length }) => length > 0)).flat()
}

/** Runs a campaign. A failed run does not stop the remaining ones. */
export async function chaosCampaign(
  campaign: Campaign,
  log: (line: string) => void,
): Promise<CampaignVerdict> {
  const failedSeeds: string[] = []
  const faults = new Map<FaultKind, number>()
  let [acknowledged, read, recoveryMsMax] = [0, 0, 0]
  const runs = kindsPerRun(campaign, await supportedKinds(campaign))
  for (const [index, kinds] of runs.entries()) {
    const seed = runs.length === 1 ? campaign.seed : `${campaign.seed}.${index + 1}`
    const result = await runOnce({ ...campaign, kinds }, seed, log)
    if (result.violations.length > 0) failedSeeds.push(seed)
    for (const [kind, count] of result.faults) faults.set(kind, (faults.get(kind) ?? 0) + count)
    acknowledged += result.acknowledged
    read += result.read
    recoveryMsMax = Math.max(recoveryMsMax, result.recoveryMsMax)
  }
  const required = campaign.seconds === 'each' ? (campaign.kinds ?? faultKinds) : []
  const missedKinds = required.filter((kind) => !faults.has(kind))
  const runCount = runs.length
  return { runCount, failedSeeds, faults, missedKinds, acknowledged, read, recoveryMsMax }
}

/** Returns the reasons why a campaign failed, or none if it passed. */
export function failuresOf({
  failedSeeds,
  missedKinds,
}: Pick<CampaignVerdict, 'failedSeeds' | 'missedKinds'>): readonly string[] {
  return [
    ...(failedSeeds.length > 0 ? [`seeds ${failedSeeds.join(', ')}`] : []),
    ...(missedKinds.length > 0 ? [`not run: ${missedKinds.join(', ')}`] : []),
  ]
}

export function formatVerdict(verdict: CampaignVerdict): string {
  const { runCount, faults, acknowledged, read } = verdict
  const total = [...faults.values()].reduce((sum, count) => sum + count, 0)
  const kinds = [...faults].map(([kind, count]) => `${kind} ${count}`).join(', ')
  const failures = failuresOf(verdict)
  const failed = failures.length === 0 ? '0 violations' : `FAILED: ${failures.join('; ')}`
  const recovery = `longest recovery ${(verdict.recoveryMsMax / 1000).toFixed(1)} s`
  return `chaos: ${runCount} runs, ${total} faults (${kinds}), ${acknowledged} acknowledged, ${read} read, ${recovery}: ${failed}`
}

/** Returns the command that reproduces one run of a campaign, with every option that determined its plan. */
export function reproductionCommand(
  {
    docker,
    hasStore = false,
    seconds,
    kinds = faultKinds,
    overrides = {},
  }: Omit<Campaign, 'runCount' | 'evidenceDirectory' | 'docker'> & { readonly docker?: unknown },
  seed: string,
): string {
  const { partitionCount, memberCount, memberLifeMs } = overrides
  return [
    'npm run chaos --',
    ...(docker === undefined ? ['--process'] : []),
    ...(hasStore ? ['--store'] : []),
    seconds === 'each' ? '--each' : `--seconds ${seconds}`,
    `--seed ${seed}`,
    ...(kinds.length < faultKinds.length ? [`--only ${kinds.join()}`] : []),
    ...(partitionCount === undefined ? [] : [`--partitions ${partitionCount}`]),
    ...(memberCount === undefined ? [] : [`--members ${memberCount}`]),
    ...(memberLifeMs === undefined ? [] : [`--member-life ${memberLifeMs / 1000}`]),
  ].join(' ')
}

/** Imported lazily, because runs on processes do not need the container libraries. */
const importContainers = async () => import('./cluster/container-cluster.ts')

async function supportedKinds({ docker }: Campaign): Promise<readonly FaultKind[]> {
  const kinds =
    docker === undefined ? processFaults() : (await importContainers()).containerFaults()
  const canUpgrade = await isInHistory(lastRelease)
  return kinds.filter((kind) => kind !== 'upgrade' || canUpgrade)
}

async function runOnce(
  campaign: Campaign & { readonly kinds: readonly FaultKind[] },
  seed: string,
  log: (line: string) => void,
): Promise<ChaosResult> {
  const { docker, seconds, kinds, evidenceDirectory } = campaign
  const isOnProcesses = docker === undefined
  const overrides = campaign.overrides ?? {}
  const plan = planChaos({ seed, seconds, kinds, isAlwaysProxied: isOnProcesses, overrides })
  log(formatPlan(plan))
  const plannedKinds = new Set(plan.steps.flatMap((step) => step.map(({ kind }) => kind)))
  await using store = campaign.hasStore === true ? await openChaosStore(seed) : undefined
  const options: ClusterOptions = {
    store,
    name: `${process.pid}-${seed.replaceAll(/[^A-Za-z0-9]/g, '-')}`,
    brokerCount: plan.brokerCount,
    isSplit: plan.isSplit,
    hasProxies: plan.hasProxies,
    kinds: plannedKinds,
    released: plannedKinds.has('upgrade') ? await buildOf(lastRelease) : undefined,
  }
  const janitor: Janitor = startJanitor(docker?.janitor)
  let cluster: ChaosCluster | undefined
  try {
    cluster =
      docker === undefined
        ? await openProcessCluster(options, janitor)
        : await (
            await importContainers()
          ).openContainerCluster({ ...options, image: docker.image }, janitor)
    const result = await runChaos(plan, cluster, log, store)
    const { violations } = result
    for (const { rule, message } of violations) log(`  VIOLATION ${rule}: ${message}`)
    if (violations.length > 0) {
      const directory = join(evidenceDirectory, seed)
      await saveEvidence(directory, { plan: formatPlan(plan), result, cluster })
      log(`  evidence is in ${directory}; reproduce with: ${reproductionCommand(campaign, seed)}`)
    }
    return result
  } finally {
    await cluster?.close()
    await janitor.close()
  }
}

async function saveEvidence(
  directory: string,
  evidence: { readonly plan: string; readonly result: ChaosResult; readonly cluster: ChaosCluster },
): Promise<void> {
  await mkdir(directory, { recursive: true })
  const verdict = evidence.result.violations.map(({ rule, message }) => `${rule}: ${message}`)
  await writeFile(join(directory, 'run.txt'), `${[evidence.plan, ...verdict].join('\n')}\n`)
  const clientState = JSON.stringify(evidence.result.clientState ?? {}, undefined, 2)
  await writeFile(join(directory, 'groups.json'), `${clientState}\n`)
  const file = createWriteStream(join(directory, 'history.jsonl'))
  for (const event of evidence.result.history) file.write(`${JSON.stringify(event)}\n`)
  file.end()
  await finished(file)
  await evidence.cluster.saveLogs(directory)
}

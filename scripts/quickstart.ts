/**
 * `./scripts/quickstart`: runs the failover demo and prints its report. The exit status is 1 if a record was lost,
 * duplicated or reordered. The cluster is removed afterwards unless `--keep` is given.
 */
import { parseArgs } from 'node:util'
import { requireClusterOrEmpty } from '../src/app/local-cluster/cluster-dir.ts'
import { LocalCluster } from '../src/app/local-cluster/local-cluster.ts'
import { firstUsedPort, planNodes } from '../src/app/local-cluster/plan.ts'
import { readState } from '../src/app/local-cluster/state-file.ts'
import { findViolations, formatReport } from './failover-demo/report.ts'
import { runFailoverDemo } from './failover-demo/run.ts'

const { values } = parseArgs({
  options: {
    keep: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    rate: { type: 'string', default: '10000' },
    dir: { type: 'string', default: '.sluice/quickstart' },
  },
})

async function main(): Promise<void> {
  const cluster = new LocalCluster(values.dir)
  await removePreviousCluster(cluster)
  process.once('SIGINT', onInterrupt)
  process.once('SIGTERM', onInterrupt)
  try {
    const report = await runFailoverDemo({
      dir: values.dir,
      ports: await portsToUse(),
      recordsPerSecond: Number(values.rate),
      onProgress: showProgress,
    })
    showProgress('')
    const violations = findViolations(report)
    if (values.json)
      process.stdout.write(`${JSON.stringify({ ...report, complaints: violations })}\n`)
    else process.stdout.write(`${formatReport(report)}\n\n${formatVerdict(violations)}\n`)
    process.exitCode = violations.length === 0 ? 0 : 1
    if (values.keep) await printNextSteps(cluster)
  } finally {
    if (!values.keep) await cluster.wipe().catch(() => undefined)
  }
}

function formatVerdict(violations: readonly string[]): string {
  if (violations.length === 0)
    return 'Every acknowledged record was read back exactly once and in order, although two leaders were killed.'
  return `FAILED: ${violations.join('; ')}.`
}

/** Removes the cluster of an interrupted run. Throws if the directory contains anything else. */
async function removePreviousCluster(cluster: LocalCluster): Promise<void> {
  await requireClusterOrEmpty(values.dir)
  if ((await readState(values.dir)) !== undefined) await cluster.wipe()
  await requireClusterOrEmpty(values.dir)
}

/** Prefers the default ports, so that CLI commands find a cluster that `--keep` leaves running. */
async function portsToUse(): Promise<'default' | 'auto'> {
  const nodes = await planNodes({ nodeCount: 3, isSplit: false, ports: 'default' })
  return (await firstUsedPort(nodes)) === undefined ? 'default' : 'auto'
}

async function printNextSteps(cluster: LocalCluster): Promise<void> {
  const { bootstrap } = await cluster.status()
  process.stderr.write(
    `The cluster is up at ${bootstrap}: npx sluice topic describe flights --bootstrap ${bootstrap}\n` +
      `Remove it with: npx sluice cluster wipe --dir ${values.dir}\n`,
  )
}

let shownAtMs = 0

function showProgress(text: string): void {
  const isTerminal = process.stderr.isTTY
  const nowMs = performance.now()
  const isDue = nowMs - shownAtMs > (isTerminal ? 100 : 2000)
  const isEvent = !/^(\d+ %|read )/.test(text)
  if (!isDue && !isEvent) return
  if (!isEvent) shownAtMs = nowMs
  if (isTerminal) process.stderr.write(`\r\x1b[2K${text}${isEvent && text !== '' ? '\n' : ''}`)
  else if (text !== '') process.stderr.write(`${text}\n`)
}

function onInterrupt(): void {
  new LocalCluster(values.dir)
    .wipe()
    .catch(() => undefined)
    .finally(() => process.exit(130))
}

await main().catch((cause: unknown) => {
  process.stderr.write(`\nquickstart: ${cause instanceof Error ? cause.message : String(cause)}\n`)
  process.exitCode = 1
})

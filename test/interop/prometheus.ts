/** A real Prometheus on a loopback port, with Sluice's alerting rules. Every duration in them is divided by `speedup`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { until } from '../chaos/until.ts'
import { freePort } from '../processes/free-port.ts'
import { alertRules } from '../processes/monitoring-files.ts'

const speedup = 150
const unitsMs: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000 }

export interface Prometheus extends AsyncDisposable {
  /** Returns the label sets of an instant query's result. */
  readonly query: (expression: string) => Promise<readonly Record<string, string>[]>
}

/** Shortens durations such as `5m`, and thresholds such as `30 * 60`. */
function shortened(text: string): string {
  return text
    .replaceAll(
      /\b(\d+)([smh])\b/g,
      (_, count: string, unit: string) =>
        `${Math.ceil((Number(count) * (unitsMs[unit] ?? 0)) / speedup)}ms`,
    )
    .replaceAll(/ \* 60\b/g, ` * 60 / ${speedup}`)
}

export async function startPrometheus(targets: readonly string[]): Promise<Prometheus> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-prometheus-'))
  const rules = alertRules().map((rule) => ({
    ...rule,
    expr: shortened(rule.expr),
    for: shortened(rule.for),
  }))
  writeFileSync(join(directory, 'alerts.yaml'), stringify({ groups: [{ name: 'sluice', rules }] }))
  const config = {
    global: { scrape_interval: '500ms', evaluation_interval: '500ms' },
    rule_files: ['alerts.yaml'],
    scrape_configs: [{ job_name: 'sluice', static_configs: [{ targets }] }],
  }
  writeFileSync(join(directory, 'prometheus.yaml'), stringify(config))
  const address = `127.0.0.1:${await freePort()}`
  const child = spawn(
    'prometheus',
    [
      '--config.file=prometheus.yaml',
      '--storage.tsdb.path=data',
      `--web.listen-address=${address}`,
    ],
    { cwd: directory, stdio: 'ignore' },
  )
  const exited = once(child, 'exit')
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await exited
    rmSync(directory, { recursive: true, force: true })
  }
  const query: Prometheus['query'] = async (expression) => {
    const response = await fetch(
      `http://${address}/api/v1/query?query=${encodeURIComponent(expression)}`,
    )
    if (!response.ok) throw new Error(`${expression}: ${await response.text()}`)
    const { data } = (await response.json()) as {
      data: { result: { metric: Record<string, string> }[] }
    }
    return data.result.map(({ metric }) => metric)
  }
  try {
    await until('Prometheus scrapes every node', 60_000, async () => {
      const up = await query('up == 1').catch(() => [])
      return up.length === targets.length || undefined
    })
  } catch (cause) {
    await stop()
    throw cause
  }
  return { query, [Symbol.asyncDispose]: stop }
}

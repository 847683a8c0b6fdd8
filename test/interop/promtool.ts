/** Runs unit tests of Prometheus on Sluice's alerting rules. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { alertsPath } from '../processes/monitoring-files.ts'
import { isInstalled, outputOf } from './external-programs.ts'

export function hasPromtool(): boolean {
  return isInstalled('promtool', '--version')
}

/** promtool evaluates every rule for each minute of each case, which takes long on a busy host. */
export const ruleTestsMsMax = 300_000

/** Returns the output of `promtool test rules`, or rejects with its failures. Rules are evaluated once a minute. */
export async function testRules(tests: readonly object[]): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-promtool-'))
  try {
    const file = join(directory, 'tests.yaml')
    writeFileSync(file, stringify({ rule_files: [alertsPath], evaluation_interval: '1m', tests }))
    return await outputOf('promtool', ['test', 'rules', file], { limitMs: ruleTestsMsMax })
  } finally {
    rmSync(directory, { recursive: true })
  }
}

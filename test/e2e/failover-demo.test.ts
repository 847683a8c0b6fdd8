/**
 * The failover demonstration of the quickstart: 200,000 real records are produced to three processes while a partition
 * leader and the active controller are killed. No acknowledged record may be lost, duplicated or reordered.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { findViolations, formatReport } from '../../scripts/failover-demo/report.ts'
import { type FailoverDemoReport, runFailoverDemo } from '../../scripts/failover-demo/run.ts'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'

let parent = ''
let report: FailoverDemoReport

beforeAll(async () => {
  parent = await mkdtemp(join(tmpdir(), 'sluice-main-job-'))
  report = await runFailoverDemo({
    dir: join(parent, 'cluster'),
    ports: 'auto',
    recordsPerSecond: 20_000,
    onProgress: () => undefined,
  })
}, 220_000)

afterAll(async () => {
  await new LocalCluster(join(parent, 'cluster')).wipe().catch(() => undefined)
  await rm(parent, { recursive: true, force: true })
})

test('no acknowledged record is lost, misplaced, duplicated or reordered', () => {
  expect(report.audit).toMatchObject({
    lostCount: 0,
    misplacedCount: 0,
    duplicateCount: 0,
    disorderCount: 0,
  })
})

test('every record is eventually acknowledged, with progress in each phase of the run', () => {
  expect(findViolations(report)).toEqual([])
  expect(report.audit.acknowledgedCount).toBe(200_000)
})

test('a leader and the active controller are killed, and leadership fails over', () => {
  expect(report.kills.map(({ role }) => role)).toEqual(['broker', 'controller'])
  for (const { nodeId, leadersBefore, leadersAfter } of report.kills) {
    expect(leadersBefore).toContain(nodeId)
    expect(leadersAfter).not.toContain(nodeId)
  }
})

test('the printed report shows these results', () => {
  const table = formatReport(report)
  expect(table).toMatch(/lost +0\n/)
  expect(table).toMatch(/duplicates +0\n/)
  expect(table).toMatch(/order violations by first occurrence +0\n/)
  expect(table).toMatch(/longest pause +\d+ ms/)
})

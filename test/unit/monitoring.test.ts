/** Checks the alerting rules and the dashboard against the metric catalog and the manual. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { metricCatalog } from '../../src/ports/metric-catalog.ts'
import { alertRules, dashboardQueries } from '../processes/monitoring-files.ts'

test('the alerts and the dashboard query only metrics in the catalog', () => {
  const exported = Object.entries(metricCatalog).flatMap(([name, { type }]) =>
    type === 'histogram' ? [`${name}_bucket`, `${name}_sum`, `${name}_count`] : [name],
  )
  const queries = [...alertRules().map(({ expr }) => expr), ...dashboardQueries()]
  for (const query of queries) {
    const names = query.match(/\b(?:kafka|sluice|process|nodejs)_\w+/g) ?? []
    expect(names, query).not.toEqual([])
    expect(names.filter((name) => !exported.includes(name))).toEqual([])
  }
})

test('every alert is in the manual, and links to a runbook that exists', () => {
  const manual = readFileSync('docs/operate/alerts.md', 'utf8')
  for (const { alert, annotations } of alertRules()) {
    expect(manual).toContain(`| \`${alert}\``)
    const [path = '', anchor] = (annotations['runbook_url'] ?? '').split('#')
    const anchors = Array.from(
      readFileSync(path, 'utf8').matchAll(/^#+ (.*)$/gm),
      ([, title = '']) => title.toLowerCase().replaceAll(' ', '-'),
    )
    if (anchor !== undefined) expect(anchors, alert).toContain(anchor)
  }
})

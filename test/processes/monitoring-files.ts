/** Reads the alerting rules and the dashboard in `cluster/monitoring`. */
import { readFileSync } from 'node:fs'
import { parse } from 'yaml'

interface AlertRule {
  readonly alert: string
  readonly expr: string
  readonly for: string
  readonly annotations: Readonly<Record<string, string>>
}

export const alertsPath = new URL('../../cluster/monitoring/alerts.yaml', import.meta.url).pathname

export function alertRules(): readonly AlertRule[] {
  const { groups } = parse(readFileSync(alertsPath, 'utf8')) as { groups: { rules: AlertRule[] }[] }
  return groups.flatMap(({ rules }) => rules)
}

/**
 * The queries as Grafana sends them. `$__rate_interval` is at least four times the query's minimum step, or, if it has
 * none, four times the data source's default scrape interval of 15 s.
 */
export function dashboardQueries(): readonly string[] {
  const text = readFileSync(
    new URL('../../cluster/monitoring/grafana.json', import.meta.url),
    'utf8',
  )
  const { panels } = JSON.parse(text) as {
    panels: { targets: { expr: string; interval?: string }[] }[]
  }
  return panels.flatMap(({ targets }) =>
    targets.map(({ expr, interval = '15s' }) =>
      expr.replaceAll(
        '$__rate_interval',
        interval.replace(/\d+/, (count) => String(4 * Number(count))),
      ),
    ),
  )
}

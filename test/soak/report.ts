/** Renders a soak run as one HTML page with inline SVG charts. The page has no scripts and loads nothing. */
import { growthMethod } from './checkers/growth.ts'
import { type Findings, formatTime } from './findings.ts'
import {
  formatValue,
  type Measure,
  measures,
  type Series,
  type Verdict,
} from './resources/measures.ts'

export interface Report {
  /** The first line of the page. */
  readonly result: string
  readonly description: string
  readonly durationMs: number
  readonly findings: Findings
  readonly series: readonly Series[]
  /** The verdicts on growth, or the reason why there are none. */
  readonly growth: readonly Verdict[] | string
}

const colors: Readonly<Record<string, string>> = {
  'node 1': '#0b5cad',
  'node 2': '#e69f00',
  'node 3': '#009e73',
  'added brokers': '#cc79a7',
  store: '#444444',
}
const plot = { left: 72, top: 10, width: 450, height: 150 }

const style = `
body { font: 15px/1.45 system-ui, sans-serif; max-width: 1120px; margin: 2em auto; padding: 0 1em; color: #1b1f24 }
h1 { font-size: 1.5em } h1.failed { color: #b3261e }
table { border-collapse: collapse } th, td { padding: 3px 16px 3px 0; text-align: left; vertical-align: top }
tr { border-bottom: 1px solid #ddd } td:last-child { overflow-wrap: anywhere }
.charts { display: grid; grid-template-columns: repeat(auto-fill, minmax(420px, 1fr)); gap: 12px }
figure { margin: 0 } figcaption { font-weight: 600 } svg text { font-size: 11px; fill: #555 }`

export function renderReport(report: Report): string {
  const { result, description, findings, series } = report
  const legend = Object.entries(colors).map(
    ([source, color]) => `<span style="color:${color}">■</span> ${source}`,
  )
  const charts = Object.entries(measures).map(([name, measure]) =>
    chart(
      report,
      measure,
      series.filter((one) => one.measure === name),
    ),
  )
  const violations = findings.violations.map((one) => [formatTime(one.atMs), one.rule, one.message])
  const activities = [...findings.activities].map(([name, { count, gapMsMax }]) => [
    name,
    count.toLocaleString('en-US'),
    formatTime(gapMsMax),
  ])
  const faults = findings.faults.map(({ atMs, endMs, what }) => [
    formatTime(atMs),
    formatTime(endMs - atMs),
    what,
  ])
  const errors = [...findings.errors].map(([kind, one]) => [kind, String(one.count), one.example])
  return `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Sluice soak test</title><style>${style}</style>
<h1 class="${findings.violationCount > 0 ? 'failed' : ''}">${escaped(result)}</h1>
<p>${escaped(description)}</p>
<h2>Violations</h2>${table(['Time', 'Rule', 'Evidence'], violations)}
<h2>Resources</h2>
<p>${legend.join(' &nbsp; ')}. The second half of the run is shaded, and the marks below each chart are faults.</p>
<div class="charts">${charts.join('\n')}</div>
<h2>Growth</h2>${growthSection(report)}
<h2>Progress</h2>${table(['Activity', 'Count', 'Longest pause'], activities)}
<h2>Faults</h2>${table(['Time', 'Until healthy', 'Fault'], faults)}
<h2>Tolerated errors and warnings</h2>${table(['Kind', 'Count', 'Latest'], errors.sort())}
</html>
`
}

function growthSection({ growth: verdicts }: Report): string {
  if (typeof verdicts === 'string') return `<p>${escaped(verdicts)}</p>`
  const rows = verdicts.map(({ series, growth }) => {
    const measure = measures[series.measure]
    const names = [measure.title, series.source]
    if (growth === undefined) return [...names, '', '', '', 'too few samples']
    const ranges = [growth.before, growth.after].map((range) =>
      range.map((value) => formatValue(value, measure)).join(' to '),
    )
    const tolerance = formatValue(growth.tolerance, measure)
    return [...names, ...ranges, tolerance, growth.isGrowing ? 'GROWS' : 'stable']
  })
  const heads = ['Resource', 'Of', 'Third quarter', 'Last quarter', 'Tolerance', 'Verdict']
  return `<p>${growthMethod} Resources that a restart resets are evaluated on node 1, which is only paused.</p>${table(heads, rows.sort())}`
}

function chart({ durationMs, findings }: Report, measure: Measure, all: readonly Series[]): string {
  const { left, top, width, height } = plot
  const points = all.flatMap((series) => series.points)
  const endMs = Math.max(durationMs, ...points.map(({ atMs }) => atMs))
  const valueMax = 1.05 * Math.max(1, ...points.map(({ value }) => value))
  const x = (atMs: number): number => Math.round(10 * (left + (width * atMs) / endMs)) / 10
  const y = (value: number): number => Math.round(10 * (top + height * (1 - value / valueMax))) / 10
  const shares = [0, 0.25, 0.5, 0.75, 1]
  const parts = [
    `<rect x="${x(durationMs / 2)}" y="${top}" width="${x(durationMs) - x(durationMs / 2)}" height="${height}" fill="#f1f3f5"/>`,
    ...shares.flatMap((share) => [
      `<path d="M${left} ${y(share * valueMax)}h${width}" stroke="#ddd"/>`,
      `<text x="${left - 6}" y="${y(share * valueMax) + 4}" text-anchor="end">${formatValue(share * valueMax, measure)}</text>`,
      `<text x="${x(share * durationMs)}" y="${top + height + 22}" text-anchor="middle">${formatTime(share * durationMs)}</text>`,
    ]),
    ...findings.faults.map(
      ({ atMs, what }) =>
        `<path d="M${x(atMs)} ${top + height + 2}v7" stroke="#b3261e"><title>${escaped(what)}</title></path>`,
    ),
    ...all.toReversed().map(({ source, points: line }) => {
      // Added brokers come and go, so their samples are dots.
      const isDotted = source === 'added brokers'
      const steps = line.map(({ atMs, value }, index) =>
        isDotted || index === 0 ? `M${x(atMs)} ${y(value)}h0` : `L${x(atMs)} ${y(value)}`,
      )
      return `<path d="${steps.join('')}" fill="none" stroke="${colors[source]}" stroke-width="${isDotted ? 3 : 1.3}" stroke-linecap="round"/>`
    }),
  ]
  const box = `0 0 ${left + width + 20} ${top + height + 28}`
  return `<figure><figcaption>${measure.title}</figcaption><svg viewBox="${box}" role="img" aria-label="${measure.title}">${parts.join('')}</svg></figure>`
}

function table(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '<p>None.</p>'
  const row = (cells: readonly string[], tag: string): string =>
    `<tr>${cells.map((cell) => `<${tag}>${escaped(cell)}</${tag}>`).join('')}</tr>`
  return `<table>${row(heads, 'th')}${rows.map((cells) => row(cells, 'td')).join('\n')}</table>`
}

function escaped(text: string): string {
  return text.replaceAll(/[&<>"]/g, (character) => `&#${character.codePointAt(0)};`)
}

/** Draws result rows as SVG charts: a bar chart for each unit, and one chart of all ratios with their ranges. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Row, rounded } from './row.ts'

const directory = new URL('./plots/', import.meta.url).pathname
const rowHeight = 26
const labelWidth = 430
const barWidth = 420
const width = labelWidth + barWidth + 110
const colors = { ours: '#2166ac', theirs: '#b8b8b8', bound: '#b2182b' } as const

/** Writes the charts of a run and returns their paths. */
export async function plot(rows: readonly Row[], runName: string): Promise<readonly string[]> {
  await mkdir(directory, { recursive: true })
  const charts = new Map<string, string>()
  for (const unit of new Set(rows.map((row) => row.unit))) {
    const ofUnit = rows.filter((row) => row.unit === unit)
    charts.set(unit.replace(/\W+/g, '-'), barChart(ofUnit, unit))
  }
  const compared = rows.filter(({ ratio }) => ratio !== undefined)
  if (compared.length > 0) charts.set('ratios', ratioChart(compared))
  const paths: string[] = []
  for (const [name, content] of charts) {
    const path = join(directory, `${runName}-${name}.svg`)
    await writeFile(path, content)
    paths.push(path)
  }
  return paths
}

function svg(title: string, lineCount: number, elements: readonly string[]): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${rowHeight * (lineCount + 1)}" font-family="sans-serif" font-size="12">`,
    `<rect width="100%" height="100%" fill="white"/>`,
    `<text x="8" y="17" font-weight="bold">${escaped(title)}</text>`,
    ...elements,
    '</svg>',
    '',
  ].join('\n')
}

/** The axis is logarithmic, so that half as good and twice as good are equally far from 1. */
function ratioChart(rows: readonly Row[]): string {
  const xOf = (ratio: number): string => {
    const octaves = Math.max(-3, Math.min(3, Math.log2(ratio)))
    return (labelWidth + ((octaves + 3) / 6) * barWidth).toFixed(1)
  }
  const bottom = rowHeight * (rows.length + 1)
  const axis = [0.125, 0.25, 0.5, 1, 2, 4, 8].map(
    (tick) =>
      `<path d="M${xOf(tick)} ${rowHeight}V${bottom}" stroke="${tick === 1 ? 'black' : '#dddddd'}"/>` +
      `<text x="${xOf(tick)}" y="${bottom + 16}" text-anchor="middle">${tick}</text>`,
  )
  const points = rows.map(({ name, ratio = 1, ratioMin = ratio, ratioMax = ratio }, index) => {
    const y = rowHeight * (index + 1.5)
    const color = ratio >= 1 ? colors.ours : colors.bound
    return (
      `<text x="8" y="${y + 4}">${escaped(name)}</text>` +
      `<path d="M${xOf(ratioMin)} ${y}H${xOf(ratioMax)}" stroke="${color}" stroke-width="2"/>` +
      `<circle cx="${xOf(ratio)}" cy="${y}" r="4" fill="${color}"/>` +
      `<text x="${labelWidth + barWidth + 30}" y="${y + 4}">${rounded(ratio)}</text>`
    )
  })
  const title = 'Ratio to the baseline: median and range. Above 1, Sluice is better.'
  return svg(title, rows.length + 1, [...axis, ...points])
}

function barChart(rows: readonly Row[], unit: string): string {
  const maxValue = Math.max(
    ...rows.flatMap((row) => [row.value, row.baseline ?? 0, targetOf(row) ?? 0]),
  )
  const bars = rows.map((row, index) =>
    bar(row, rowHeight * (index + 1), barWidth / Math.max(maxValue, Number.MIN_VALUE)),
  )
  return svg(`${unit} (blue: Sluice, grey: baseline, red: target)`, rows.length, bars)
}

function bar(row: Row, top: number, scale: number): string {
  const { name, value, baseline } = row
  const target = targetOf(row)
  const box = (y: number, size: number, fill: string): string =>
    `<rect x="${labelWidth}" y="${y}" width="${(size * scale).toFixed(1)}" height="9" fill="${fill}"/>`
  const at = labelWidth + value * scale + 6
  return [
    `<text x="8" y="${top + 14}">${escaped(name)}</text>`,
    box(top + 3, value, colors.ours),
    baseline === undefined ? '' : box(top + 13, baseline, colors.theirs),
    target === undefined
      ? ''
      : `<rect x="${(labelWidth + target * scale).toFixed(1)}" y="${top}" width="2" height="${rowHeight - 2}" fill="${colors.bound}"/>`,
    `<text x="${at.toFixed(1)}" y="${top + 12}">${rounded(value)}</text>`,
  ].join('')
}

/** The minimum or maximum value that the row must meet, if it has a target. */
function targetOf({ atLeast, atMost, goal, baseline, isLowerBetter }: Row): number | undefined {
  if (atLeast !== undefined || atMost !== undefined) return atLeast ?? atMost
  if (goal === undefined || baseline === undefined) return undefined
  return isLowerBetter === true ? baseline / goal : baseline * goal
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
}

/** Time series components: a chart with axes for the node's history, and a sparkline for table rows. */
import { signal } from '@preact/signals'
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import UPlot from 'uplot'
import type { HistoryView } from '../../protocol/http/core/views.ts'
import { useQuery } from '../use-query.ts'
import { clock, count, localTime, short, zone } from '../format.ts'
import { Choice, Loaded, Section } from './basics.tsx'

/** The selected time range, shared by all pages. */
const range = signal<'recent' | 'day'>('recent')

/** The colours work in both light and dark mode, because a canvas does not follow the theme. */
const metrics = {
  rate: { title: 'Records written', unit: 'per second', colour: '#12a0ad' },
  lag: { title: 'Lag', unit: 'records', colour: '#d98324' },
}
const height = 150
const currentMsMax = 15_000
const axis = { stroke: '#7d8896', font: '11px system-ui, sans-serif', ticks: { show: false } }

/** The history of the cluster, a topic or a group, as recorded by this node. */
export function History({
  of,
}: {
  readonly of: { readonly topic?: string; readonly group?: string }
}): VNode {
  const result = useQuery('GET /history', { input: { ...of, range: range.value } }, 3000)
  const options = { recent: '15 minutes', day: 'Day' }
  const aside = (
    <span class="actions">
      <span class="dim small">{zone(Date.now())}</span>
      <Choice
        label="Time range"
        options={options}
        value={range.value}
        choose={(value) => (range.value = value)}
      />
    </span>
  )
  return (
    <Section title="History" aside={aside}>
      <Loaded result={result}>
        {(history) => (
          <div class="charts">
            {(['rate', 'lag'] as const).map(
              (metric) =>
                history[metric].length > 0 && (
                  <Chart key={metric} metric={metric} history={history} />
                ),
            )}
          </div>
        )}
      </Loaded>
    </Section>
  )
}

function Chart({
  metric,
  history,
}: {
  readonly metric: keyof typeof metrics
  readonly history: HistoryView
}): VNode {
  const { title, unit, colour } = metrics[metric]
  const box = useRef<HTMLDivElement>(null)
  const pointed = useRef<HTMLSpanElement>(null)
  const plot = useRef<UPlot | undefined>(undefined)
  const points = history[metric]
  const known = points.filter((point) => point !== null)
  // The newest points may not be sampled yet. Before a longer gap, the last value is not the current one.
  const current = points
    .slice(-Math.ceil(currentMsMax / history.stepMs) - 1)
    .findLast((point) => point !== null)
  useEffect(() => {
    const element = box.current
    if (element === null) return undefined
    const instance = new UPlot(
      optionsOf(colour, element.clientWidth, pointed.current),
      [[], []],
      element,
    )
    const observer = new ResizeObserver(() => {
      instance.setSize({ width: element.clientWidth, height })
    })
    observer.observe(element)
    plot.current = instance
    return () => {
      observer.disconnect()
      instance.destroy()
    }
  }, [])
  useEffect(() => {
    // Skip leading gaps, so that the few points of a recently started node fill the width.
    const first = Math.max(
      0,
      Math.min(
        points.findIndex((point) => point !== null),
        points.length - 12,
      ),
    )
    const times = points.map((_, index) => (history.startMs + index * history.stepMs) / 1000)
    plot.current?.setData([times.slice(first), points.slice(first)])
  }, [history])
  const none = history.isKept
    ? 'Collecting data…'
    : 'No history: this node has reached its history limit.'
  return (
    <figure class="chart">
      <figcaption>
        <span>{title}</span> <b>{short(current)}</b> <span class="dim">{unit}</span>
        <span class="pointed dim" ref={pointed} aria-hidden="true" />
      </figcaption>
      <div ref={box} role="img" aria-label={`${title}: peak ${short(Math.max(0, ...known))}`} />
      {known.length === 0 && <p class="over dim">{none}</p>}
    </figure>
  )
}

function optionsOf(colour: string, width: number, pointed: HTMLElement | null): UPlot.Options {
  const showCursorValue = ({ cursor, data: [times, values] }: UPlot): void => {
    const at = cursor.idx ?? -1
    const value = values?.[at]
    if (pointed !== null)
      pointed.textContent =
        typeof value === 'number' ? `${clock((times[at] ?? 0) * 1000)}  ${count(value)}` : ''
  }
  return {
    width,
    height,
    padding: [8, 26, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(1, max * 1.1)] } },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        grid: { show: false },
        values: (_plot, splits) =>
          splits.map((at) =>
            localTime(at * 1000).slice(11, splits.every((each) => each % 60 === 0) ? 16 : 19),
          ),
      },
      {
        ...axis,
        size: 46,
        grid: { stroke: '#7d889626', width: 1 },
        values: (_plot, splits) => splits.map(short),
      },
    ],
    series: [{}, { stroke: colour, fill: `${colour}22`, width: 1.5, points: { show: false } }],
    hooks: { setCursor: [showCursorValue] },
  }
}

export function Sparkline({
  points,
  metric,
}: {
  readonly points: readonly number[]
  readonly metric: keyof typeof metrics
}): VNode {
  const top = Math.max(1e-9, ...points)
  const line = points.map(
    (point, index) => `${(index * 80) / Math.max(1, points.length - 1)},${19 - (point / top) * 17}`,
  )
  return (
    <svg class="spark" viewBox="0 0 80 20" aria-hidden="true">
      {points.length > 2 && <polyline points={line.join(' ')} stroke={metrics[metric].colour} />}
    </svg>
  )
}

/** Finds a week's earthquakes near state capitals by joining a stream with a table (USGS, vega-datasets). */
import { readFileSync } from 'node:fs'
import { Client } from 'sluice'
import { serde, StreamsApp, StreamsBuilder, topic } from 'sluice/streams'

interface Earthquake {
  readonly properties: {
    readonly mag: number | null
    readonly place: string
    readonly time: number
  }
  readonly geometry: { readonly coordinates: readonly [lon: number, lat: number, depthKm: number] }
}
interface Capital {
  readonly state: string
  readonly city: string
  readonly lon: number
  readonly lat: number
}
const earthquakes = topic('earthquakes', { key: serde.string, value: serde.json<Earthquake>() })
const capitals = topic('capitals', { key: serde.string, value: serde.json<Capital>() })

const builder = new StreamsBuilder()
builder
  .stream(earthquakes)
  .join(builder.table(capitals), ({ properties, geometry }, { city, ...capital }) => {
    const [lon, lat] = geometry.coordinates
    return { magnitude: properties.mag, city, km: distanceKm({ lon, lat }, capital) }
  })
  .filter(({ magnitude, km }) => (magnitude ?? 0) >= 1.5 && km < 60)
  .foreach(({ magnitude, city, km }, state) => {
    console.log(`magnitude ${magnitude}, ${km} km from ${city}, ${state}`)
  })

await using client = new Client({ bootstrap: '127.0.0.1:7092' })
await client.admin.createTopic('earthquakes', { partitions: 3 })
await client.admin.createTopic('capitals', { partitions: 3 }) // a join needs co-partitioned topics
await using producer = client.producer()
// A record sees only rows that are not newer than itself, so the capitals must predate the earthquakes.
for (const value of read('us-state-capitals') as Capital[]) {
  await producer.send(capitals, { key: value.state, value, timestampMs: 0 })
}
const { features } = read('earthquakes') as { readonly features: readonly Earthquake[] }
const quakes = features.map((value) => {
  return { key: stateOf(value), value, timestampMs: value.properties.time }
})
await producer.sendMany(earthquakes, quakes)

await using app = new StreamsApp(client, builder.build(), { applicationId: 'seismology' })
await app.start()
await app.finished // runs until Ctrl-C

function read(name: string): unknown {
  return JSON.parse(readFileSync(`node_modules/vega-datasets/data/${name}.json`, 'utf8'))
}

/** Returns the state from a place description: `4km W of Castaic, CA` is in California. */
function stateOf({ properties }: Earthquake): string {
  const last = properties.place.split(', ').at(-1) ?? ''
  return last === 'CA' ? 'California' : last
}

/** Returns the great-circle distance. */
function distanceKm(from: Pick<Capital, 'lon' | 'lat'>, to: Pick<Capital, 'lon' | 'lat'>): number {
  const radians = (degrees: number): number => (degrees * Math.PI) / 180
  const [lat, toLat] = [radians(from.lat), radians(to.lat)]
  const cosine =
    Math.sin(lat) * Math.sin(toLat) +
    Math.cos(lat) * Math.cos(toLat) * Math.cos(radians(to.lon - from.lon))
  return Math.round(6371 * Math.acos(Math.min(1, cosine)))
}

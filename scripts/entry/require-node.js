// Exits with a one-line error on an older Node.js, which would otherwise fail later with a syntax error or a missing
// function. It must itself run on any version.
const majorMin = 26

if (Number.parseInt(process.versions.node, 10) < majorMin) {
  process.stderr.write(
    `Sluice needs Node.js ${majorMin} or later, and ${process.execPath} is ${process.versions.node}: upgrade Node.js.\n`,
  )
  process.exit(1)
}

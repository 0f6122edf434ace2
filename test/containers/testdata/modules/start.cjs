// Starts the image with Testcontainers, prints its address, and stops it when the input ends.
const { text } = require("node:stream/consumers");
const { KafkaContainer } = require("@testcontainers/kafka");

/**
 * @param {string} mode
 * @param {string} oldTag the image under a version for which the module starts ZooKeeper
 * @returns {Promise<void>}
 */
async function main(mode, oldTag) {
  const kafka = await new KafkaContainer(mode === "kraft" ? "kbroker-cp:8.0.0" : oldTag).start();
  console.log(`${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
  await text(process.stdin);
  await kafka.stop();
}

main(process.argv[2], process.argv[3]);

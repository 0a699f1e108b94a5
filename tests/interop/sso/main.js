// Runs the parts that the arguments name. They share one Keycloak, because it starts slowly.
"use strict";

const { after, describe } = require("node:test");

const PARTS = ["browser", "command-line", "follow", "changes", "second-provider", "produce", "visitors"];

const wanted = process.argv.length > 2 ? process.argv.slice(2) : PARTS;
if (!wanted.every((name) => PARTS.includes(name))) {
  console.error(`the parts are ${PARTS.join(", ")}`);
  process.exit(2);
}
for (const name of wanted) {
  describe(name, () => require(`./parts/${name}.js`));
}
after(require("./programs.js").stopAll);

// Sphinx's search lists the guides before the references, whose large pages contain almost every word.
const { Scorer: scorer } = /** @type {{ Scorer?: { score: (result: [string, string, string, string, number]) => number } }} */ (globalThis);
if (scorer) scorer.score = ([page, , , , score]) => (/^(reference|internals|bindings)\//.test(page) ? score : score + 15);

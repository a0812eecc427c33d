// The theme would not index stop words such as "every", so a query with one would find nothing.
const configElement = document.getElementById("__config");
const config = JSON.parse(configElement.textContent);
config.translations["search.config.pipeline"] = "trimmer";
configElement.textContent = JSON.stringify(config);

// Returns as many of the word stems as any one section has, so that a question with a word that
// the manual does not use still gets results. Among equally many, those in a title win.
function stemsInOneSection(stems) {
  const patterns = stems.map(stem => new RegExp(`\\b${stem}`, "i"));
  let best = { stems, score: 0 };
  for (const { title, text } of window.searchIndex?.docs ?? []) {
    const found = stems.filter((_, i) => patterns[i].test(title) || patterns[i].test(text));
    const inTitle = patterns.filter(pattern => pattern.test(title)).length;
    const score = found.length + inTitle / (stems.length + 1);
    if (score > best.score) best = { stems: found, score };
  }
  return best.stems;
}

// Gives the theme its search index. From file:// the index is built on the page's own thread, so
// it is loaded only when the reader starts a search.
window.__search = {
  index: new Promise((resolve, reject) => {
    const script = document.createElement("script");
    script.src = new URL("../search/search_index.js", document.currentScript.src);
    script.onload = () => resolve(window.searchIndex);
    script.onerror = reject;
    const input = document.querySelector(".md-search__input");
    input.addEventListener("focus", () => document.body.append(script), { once: true });
  }),

  // By default, a section matches if it has any word of the query in exactly that form. This
  // requires as many words as possible, ignores filler, and accepts any ending.
  transform(query) {
    const filler = /^(an?|and|are|can|do|does|for|from|how|i|in|is|it|my|no|not|of|on|per|should|the|to|what|when|why|with|without)$/;
    const stems = (query.toLowerCase().match(/\w+/g) ?? [])
      .filter(word => !filler.test(word))
      .map(word => word.replace(/(?<=\w{4})(ing|ies|ed|es|e|s|y)$/, ""));
    return stemsInOneSection(stems)
      .map(stem => `+${stem}*`)
      .join(" ")
      .replace(/\*$/, ""); // The theme appends the last wildcard.
  },
};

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
  // requires every word except filler, and accepts any ending.
  transform(query) {
    const filler = /^(an?|and|are|can|do|does|for|how|i|in|is|it|my|no|not|of|on|the|to|what|when|why|with)$/;
    return (query.toLowerCase().match(/\w+/g) ?? [])
      .filter(word => !filler.test(word))
      .map(word => `+${word.replace(/(?<=\w{4})(ing|ies|ed|es|e|s|y)$/, "")}*`)
      .join(" ")
      .replace(/\*$/, ""); // The theme appends the last wildcard.
  },
};

// Shows the language that the reader chose last in every set of tabs, on every page.
{
  const labels = [...document.querySelectorAll(".tabbed-labels > label")];
  const select = language => {
    for (const label of labels) if (label.textContent === language) label.control.checked = true;
  };
  select(__md_get("language"));
  for (const label of labels)
    label.control.addEventListener("change", () => {
      select(label.textContent);
      __md_set("language", label.textContent);
    });
}

#include "persistence/store/rocks/rocks_scrub.hpp"

#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks/rocks_manifest.hpp"

#include <fmt/format.h>
#include <rocksdb/file_checksum.h>

#include <map>

namespace queen::persistence {

namespace {

constexpr size_t scrub_piece_bytes = 1 << 20;

/// Empty if the pacer ended the scrub.
result<std::optional<std::string>> table_checksum_of(file& source,
                                                     const store::pacer& pace) {
  const auto generator =
    rocksdb::GetFileChecksumGenCrc32cFactory()->CreateFileChecksumGenerator({});
  std::string piece(scrub_piece_bytes, '\0');
  for (uint64_t position = 0;; position += piece.size()) {
    const auto bytes = TRY(source.read_at(position, piece));
    generator->Update(piece.data(), bytes);
    if (!pace(bytes))
      return std::optional<std::string>{};
    if (bytes < piece.size())
      break;
  }
  generator->Finalize();
  return std::optional{generator->GetChecksum()};
}

/// The checksums of the live files, by file number.
result<std::map<uint64_t, std::string>> live_checksums(rocksdb::DB& db) {
  const std::unique_ptr<rocksdb::FileChecksumList> list{
    rocksdb::NewFileChecksumList()};
  std::vector<uint64_t> numbers;
  std::vector<std::string> checksums, algorithms;
  auto status = db.GetLiveFilesChecksumInfo(list.get());
  if (status.ok())
    status = list->GetAllFileChecksums(&numbers, &checksums, &algorithms);
  if (!status.ok())
    return error{errc::io_failed, db.GetName() + ": " + status.ToString()};
  std::map<uint64_t, std::string> out;
  for (size_t i = 0; i < numbers.size(); ++i)
    out.emplace(numbers[i], std::move(checksums[i]));
  return out;
}

struct data_file {
  std::string path;
  std::unique_ptr<file> source; // null if a compaction has removed the file
};

result<data_file> open_data_file(rocksdb::DB& db, uint64_t number) {
  posix_disk posix;
  disk& files = posix;
  const auto stem = fmt::format("{}/{:06}", db.GetName(), number);
  for (const char* extension : {".sst", ".blob"}) {
    auto path = stem + extension;
    auto source = files.open(path);
    if (source)
      return data_file{std::move(path), std::move(*source)};
    if (!db.GetEnv()->FileExists(path).IsNotFound())
      return source.reason();
  }
  const auto live = TRY(live_checksums(db));
  if (live.contains(number))
    return error{errc::damaged, stem + ": the .sst or .blob file is missing"};
  return data_file{};
}

} // namespace

result<void> scrub_files(rocksdb::DB& db, const store::pacer& pace) {
  TRY(check_rocks_manifest(db.GetName()));
  const auto live = TRY(live_checksums(db));
  for (const auto& [number, expected] : live) {
    const auto data = TRY(open_data_file(db, number));
    if (!data.source || expected.empty())
      continue;
    const auto actual = TRY(table_checksum_of(*data.source, pace));
    if (!actual)
      return {};
    if (*actual != expected)
      return error{errc::damaged,
                   data.path + ": the file does not match its checksum"};
  }
  return {};
}

} // namespace queen::persistence

#include "node/shards/directory_file.h"

#include <string>

#include "base/bytes.h"
#include "base/hash.h"
#include "broker/tenant_fields.h"
#include "node/identity/setup.h"

namespace cmq::node {

std::filesystem::path directory_file(const std::filesystem::path& data) {
    return data / "directory.db";
}

Status write_directory(store::Files& files, const std::filesystem::path& data,
                       std::string_view cluster_id, const broker::DirectoryCopy& copy) {
    std::string content, bytes;
    Encoder out(content);
    out.u8(broker::byte_of(broker::shard_format)).text(cluster_id);
    broker::FieldWriter{out}.put(copy);
    Encoder(bytes).u32(crc32c(content)).raw(content);
    CMQ_TRY(write_whole(files, directory_file(data), bytes));
    return files.sync_directory(data);
}

Result<cluster::SharedDirectory> read_directory(store::Files& files,
                                                const std::filesystem::path& data,
                                                std::string_view cluster_id) {
    const auto path = directory_file(data);
    if (!CMQ_TRY(files.exists(path))) return cluster::SharedDirectory();
    const auto file = CMQ_TRY(files.open(path, store::Open::reading));
    const auto size = CMQ_TRY(file->size());
    const auto bytes = CMQ_TRY(file->read(0, size));
    const auto damaged = fail(Code::corrupt, path.string() + ": not what was written");
    Decoder sealed(bytes);
    const auto checksum = sealed.u32();
    const auto content = sealed.raw(sealed.left());
    if (!sealed.ok() || checksum != crc32c(content)) return damaged;
    Decoder in(content);
    if (in.u8() != broker::byte_of(broker::shard_format)) return damaged;
    if (in.text() != cluster_id) return cluster::SharedDirectory();
    broker::DirectoryCopy copy;
    broker::FieldReader{in}.get(copy);
    if (!in.done()) return damaged;
    return std::make_shared<const broker::DirectoryCopy>(std::move(copy));
}

Result<std::optional<std::string>> cluster_of_directory(store::Files& files,
                                                        const std::filesystem::path& data) {
    constexpr std::size_t head_bytes = 64;
    if (!CMQ_TRY(files.exists(directory_file(data)))) return std::nullopt;
    const auto file = CMQ_TRY(files.open(directory_file(data), store::Open::reading));
    const auto head = CMQ_TRY(file->read(0, head_bytes));
    Decoder in(head);
    (void)in.u32();
    (void)in.u8();
    std::string name(in.text());
    CMQ_TRY(read_directory(files, data, name));  // for its checksum
    return name;
}

}  // namespace cmq::node
